// Multi-step work is an `async` function in a task that belongs to one loop. Other requests run during each `await`, so
// check shared state again afterwards, and that the client is still there.

extension EventLoop {
    /// Starts a task that runs on this loop, and comes back to it after each `await`.
    package func run(_ body: sending @escaping () async -> Void) {
        Task(executorPreference: self) { await body() }
    }

    /// Runs `body` on this loop for a task of any loop.
    package func call<Value: Sendable>(_ body: @escaping @Sendable () async -> Value) async -> Value {
        await Task(executorPreference: self) { await body() }.value
    }

    /// Runs `body` on this loop for all items at once. The results are in the order of the items.
    package func gather<Item: Sendable, Value: Sendable>(
        _ items: some Sequence<Item>, _ body: @escaping @Sendable (Item) async -> Value
    ) async -> [Value] {
        let tasks = items.map { item in Task(executorPreference: self) { await body(item) } }
        var values: [Value] = []
        for task in tasks { values.append(await task.value) }
        return values
    }

    /// Call this only from a task of this loop.
    package func sleep(for time: Interval) async {
        var timer: LoopTimer?
        await awaitCallback { done in
            timer = LoopTimer(loop: self) { done(()) }
            timer?.start(after: time)
        }
        timer?.close()
    }
}

extension LoopSet {
    /// Runs `body` on all loops at once. The results are in the order of the loops.
    package func gather<Value: Sendable>(_ body: @escaping @Sendable (EventLoop) async -> Value) async -> [Value] {
        let tasks = loops.map { loop in Task(executorPreference: loop) { await body(loop) } }
        var values: [Value] = []
        for task in tasks { values.append(await task.value) }
        return values
    }
}

/// Waits for a function that takes a callback. `start` runs at once; its callback must be called once, from any thread.
package func awaitCallback<Value: Sendable>(_ start: (@escaping @Sendable (Value) -> Void) -> Void) async -> Value {
    await withCheckedContinuation { waiter in start { waiter.resume(returning: $0) } }
}
