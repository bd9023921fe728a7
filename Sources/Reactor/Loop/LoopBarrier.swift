import CLibuv
import DequeModule
import Glibc
import Synchronization

/// Stops all loops of a group between two inbox items, so that a job can use what each of them owns.
///
/// This is for work that finds out only while it runs which loops it needs, and cannot wait in the middle: a Lua script
/// that computes its keys. Asking another loop for each key would cost two wake-ups per key; a barrier costs two in
/// all, and jobs that are waiting share them.
///
/// Every loop is called. The last one to arrive runs the jobs while the others block, and counts as each of them for
/// `isInLoop`. So every mutable thing still has one owner at a time.
@safe
package final class LoopBarrier: @unchecked Sendable {
    // All variables are touched under the mutex only. It is libuv's, as in `LoopInbox`.

    private let loops: [EventLoop]
    private let mutex: UnsafeMutablePointer<uv_mutex_t>
    private let hasEnded: UnsafeMutablePointer<uv_cond_t>
    /// Callers bound this: a client waits for its job before it sends another.
    private var jobs: Deque<(callerLoop: EventLoop, body: @Sendable () -> Void)> = []
    private var isCalled = false
    private var presentCount = 0
    private var endedCount: UInt64 = 0

    /// Nanoseconds that a loop waits for the others before it takes a turn and comes back. One busy or stopped loop
    /// must not silence the rest.
    private static let patience: UInt64 = 20_000_000
    /// Nanoseconds after which a barrier starts no further job.
    private static let timeMax: UInt64 = 1_000_000

    init(_ loops: [EventLoop]) {
        self.loops = loops
        unsafe mutex = .allocate(capacity: 1)
        unsafe hasEnded = .allocate(capacity: 1)
        UV.must(unsafe uv_mutex_init(mutex), "uv_mutex_init")
        UV.must(unsafe uv_cond_init(hasEnded), "uv_cond_init")
    }

    deinit {
        unsafe uv_cond_destroy(hasEnded)
        unsafe uv_mutex_destroy(mutex)
        unsafe hasEnded.deallocate()
        unsafe mutex.deallocate()
    }

    /// Runs `body` soon, while no loop does anything else. `EventLoop.current` is `callerLoop` meanwhile.
    package func run(as callerLoop: EventLoop, _ body: @escaping @Sendable () -> Void) {
        let isFirst = locked {
            jobs.append((callerLoop, body))
            defer { isCalled = true }
            return !isCalled
        }
        if isFirst { callAll() }
    }

    private func callAll() {
        for loop in loops { call(loop) }
    }

    private func call(_ loop: EventLoop) {
        loop.execute { [self] in
            switch locked(arrive) {
            case .last: runJobs(on: loop)
            case .tooEarly: call(loop)
            case .released: break
            }
        }
    }

    private enum Arrival {
        case last, tooEarly, released
    }

    private func arrive() -> Arrival {
        presentCount += 1
        if presentCount == loops.count { return .last }
        let endedBefore = endedCount
        while true {
            let isLate = unsafe uv_cond_timedwait(hasEnded, mutex, Self.patience) != 0
            if endedCount != endedBefore { return .released }
            if isLate, presentCount < loops.count {
                presentCount -= 1
                return .tooEarly
            }
        }
    }

    private func runJobs(on runner: EventLoop) {
        for loop in loops {
            loop.deputy.store(pthread_self(), ordering: .relaxed)
            unsafe uv_update_time(loop.uv)
        }
        let end = EventLoop.nanoseconds + Self.timeMax
        while let job = locked({ jobs.popFirst() }) {
            CurrentLoop.set(job.callerLoop)
            job.body()
            if EventLoop.nanoseconds >= end { break }
        }
        CurrentLoop.set(runner)
        for loop in loops { loop.deputy.store(0, ordering: .relaxed) }
        let hasMore = locked {
            presentCount = 0
            isCalled = !jobs.isEmpty
            endedCount += 1
            return isCalled
        }
        unsafe uv_cond_broadcast(hasEnded)
        if hasMore { callAll() }
    }

    private func locked<Result>(_ body: () -> Result) -> Result {
        unsafe uv_mutex_lock(mutex)
        defer { unsafe uv_mutex_unlock(mutex) }
        return body()
    }
}
