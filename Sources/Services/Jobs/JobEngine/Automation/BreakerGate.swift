package import Reactor

/// Keeps the jobs of a queue back while its breaker is open (job rule: breakers). It stands outside the log, because a
/// breaker that flaps would otherwise rewrite every job. A pure core.
package struct BreakerGate: Sendable {
    package enum Decision: Sendable {
        case all
        /// Half open: one job a second, so that handlers can try the service.
        case trickle
        case none
    }

    /// The workers that a queue has refused, and that are still waiting.
    private struct Line: Sendable {
        /// Their ids rise in the order of their arrival.
        var waiters: Set<UInt64> = []
        /// A refused worker has left. It may have been woken for jobs that no other worker has heard of.
        var hasLostWaiter = false
    }

    /// When each half-open queue may hand out its next job.
    private var nextAt: [String: MonotonicTime] = [:]
    private var barred: [String: Line] = [:]
    /// By queue: the waiters that have had a turn since the last job of their types became ready, with those types.
    /// Another turn would find nothing, and workers of several queues would keep each other looking for ever.
    private var served: [String: [UInt64: [String]]] = [:]

    private static let trickleInterval = Interval.seconds(1)

    package init() {}

    /// Whether `reopened` may have anything to do.
    package var isBusy: Bool { !barred.isEmpty || !nextAt.isEmpty }

    /// Returns the request without the barred queues, and the half-open queues whose turn the request has taken.
    ///
    /// - Parameter waiter: nil if the worker does not wait for jobs.
    package mutating func admit(
        _ request: LeaseRequest, of waiter: UInt64?, at now: MonotonicTime, _ decision: (String) -> Decision
    ) -> (request: LeaseRequest, turns: [String]) {
        var admitted = request
        var turns = [String]()
        admitted.queues = request.queues.filter { queue in
            switch decision(queue) {
            case .all: return true
            case _ where waiter.flatMap { served[queue]?[$0] } != nil: return false
            case .trickle where (nextAt[queue] ?? .zero) <= now:
                nextAt[queue] = now + Self.trickleInterval
                turns.append(queue)
                guard let waiter else { return true }
                barred[queue]?.waiters.remove(waiter)
                served[queue, default: [:]][waiter] = request.types
                return true
            case .trickle, .none:
                if let waiter { barred[queue, default: Line()].waiters.insert(waiter) }
                return false
            }
        }
        if !turns.isEmpty { admitted.max = 1 }
        return (admitted, turns)
    }

    /// Gives back the turns that a lease has not used, and returns the refused workers that should get them now.
    /// Waking all of them would let the same idle worker take every turn.
    package mutating func returnUnusedTurns(_ turns: [String], taken: [LeasedJob]) -> [UInt64] {
        var next: [UInt64] = []
        for queue in turns where !taken.contains(where: { $0.queue == queue }) {
            nextAt[queue] = nil
            if let waiter = barred[queue]?.waiters.min() {
                next.append(waiter)
            } else if barred[queue]?.hasLostWaiter == false {
                barred[queue] = nil
            }
        }
        return next
    }

    /// Call this before waking any worker for these jobs.
    package mutating func noteReady(_ ready: [ReadyJobs]) {
        for jobs in ready where !served.isEmpty {
            let left = served[jobs.queue]?.filter { !jobs.isAny && !$0.value.isEmpty && !$0.value.contains(jobs.type) }
            served[jobs.queue] = left?.isEmpty == false ? left : nil
        }
    }

    /// Notes that a worker no longer waits for these queues.
    package mutating func leave(_ waiter: UInt64, queues: @autoclosure () -> [String]) {
        guard !barred.isEmpty || !served.isEmpty else { return }
        for queue in queues() {
            if barred[queue]?.waiters.remove(waiter) != nil { barred[queue]?.hasLostWaiter = true }
            served[queue]?[waiter] = nil
            if served[queue]?.isEmpty == true { served[queue] = nil }
        }
    }

    /// The barred queues whose workers should all look again.
    package mutating func reopened(at now: MonotonicTime, _ decision: (String) -> Decision) -> [String] {
        nextAt = nextAt.filter { $0.value > now }
        let open = barred.keys.filter { decision($0) == .all || (decision($0) == .trickle && nextAt[$0] == nil) }
        for queue in open { barred[queue] = nil }
        return open.sorted()
    }
}
