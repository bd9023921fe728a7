/// An actor whose executor is one event loop. The compiler keeps other loops away from its state.
///
/// There are three ways in: `await` from a task, `tell` from a callback on any loop, and `assumeIsolated` from a
/// callback on its own loop. Timers and other callbacks that are not `@Sendable` are isolated when they are written in
/// one of its methods.
package protocol LoopActor: Actor {
    nonisolated var loop: EventLoop { get }
}

extension LoopActor {
    package nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe loop.asUnownedSerialExecutor() }

    /// Runs `body` in the actor: at once on its own loop, soon from any other thread.
    package nonisolated func tell(_ body: @escaping @Sendable (isolated Self) -> Void) {
        loop.executeHereOrThere { self.assumeIsolated(body) }
    }

    /// Runs `body` in the actor after the caller has returned. Calls from one thread keep their order.
    package nonisolated func tellLater(_ body: @escaping @Sendable (isolated Self) -> Void) {
        loop.execute { self.assumeIsolated(body) }
    }
}
