import JobEngine

/// Tells a broken target from a job that fails by itself, long before any job dies. A pure core.
struct PushFailures {
    /// By queue, since its last success.
    private var strikes: [String: Int] = [:]

    private static let strikesMax = 2
    /// These errors and redirects come from the route, whatever the job.
    private static let routeErrors: Set = ["http_401", "http_403", "http_404", "forbidden_address"]

    func isFailing(_ queue: String) -> Bool { strikes[queue] == Self.strikesMax }

    mutating func note(_ outcome: Settlement.Outcome, of job: LeasedJob) {
        switch outcome {
        case .complete: strikes[job.queue] = nil
        case .fail(let error, _, _) where Self.routeErrors.contains(error.kind) || error.kind.hasPrefix("http_3"):
            strikes[job.queue] = Self.strikesMax
        // A handler that discards its job is working.
        case .fail(_, _, isFinal: false) where job.attempt == 1:
            strikes[job.queue] = min(Self.strikesMax, strikes[job.queue, default: 0] + 1)
        case .fail, .release, .extend: break
        }
    }

    /// A queue without jobs to push has no way to prove that its target is back.
    mutating func forgetIdle(among queues: [QueueFigures]) {
        for queue in queues where [.ready, .leased, .retrying].allSatisfy({ queue.count(of: $0) == 0 }) {
            strikes[queue.name] = nil
        }
    }

    mutating func keep(where isPushedHere: (String) -> Bool) { strikes = strikes.filter { isPushedHere($0.key) } }
}
