/// Keeps the jobs of a queue back while its breaker is open (Job rule 52). It stands outside the log, because a breaker
/// that flaps would otherwise rewrite every job. A pure core; times are monotonic milliseconds.
package struct BreakerGate: Sendable {
    package enum Passage: Sendable {
        case all
        /// Half open: one job a second, so that handlers can try the service.
        case trickle
        case none
    }

    /// When each half-open queue may hand out its next job.
    private var nextAt: [String: UInt64] = [:]
    /// Queues that were left out of a lease request, so workers may be waiting for them.
    private var barred: Set<String> = []

    private static let trickleInterval: UInt64 = 1_000

    package init() {}

    /// Whether `reopened` may have anything to do.
    package var isBusy: Bool { !barred.isEmpty || !nextAt.isEmpty }

    /// Returns the request without the barred queues, and the half-open queues whose turn the request has taken.
    package mutating func admit(
        _ request: LeaseRequest, at now: UInt64, _ passage: (String) -> Passage
    ) -> (request: LeaseRequest, turns: [String]) {
        var admitted = request
        var turns = [String]()
        admitted.queues = request.queues.filter { queue in
            switch passage(queue) {
            case .all: return true
            case .trickle where (nextAt[queue] ?? 0) <= now:
                nextAt[queue] = now + Self.trickleInterval
                turns.append(queue)
                return true
            case .trickle, .none:
                barred.insert(queue)
                return false
            }
        }
        if !turns.isEmpty { admitted.max = 1 }
        return (admitted, turns)
    }

    /// Gives back the turns that a lease has not used.
    package mutating func settle(_ turns: [String], taken: [LeasedJob]) {
        for queue in turns where !taken.contains(where: { $0.queue == queue }) { nextAt[queue] = nil }
    }

    /// The barred queues whose workers should look again.
    package mutating func reopened(at now: UInt64, _ passage: (String) -> Passage) -> [String] {
        nextAt = nextAt.filter { $0.value > now }
        let open = barred.filter { passage($0) == .all || (passage($0) == .trickle && nextAt[$0] == nil) }
        barred.subtract(open)
        return open.sorted()
    }
}
