import JobEngine

/// Detects a misconfigured push target from a single call. `QueueFailures` covers failing handlers. A pure core.
struct PushFailures {
    /// By queue: the latest error of its route, if no call has succeeded since.
    private var errors: [String: String] = [:]

    /// These errors, like redirects, point to a wrong route rather than a problem with one job.
    private static let routeErrors: Set = ["http_401", "http_403", "http_404", "forbidden_address", "web_page"]

    /// Nil while the route works.
    func summary(of queue: String) -> String? { errors[queue] }

    mutating func note(_ outcome: Settlement.Outcome, of job: LeasedJob) {
        switch outcome {
        case .complete: errors[job.queue] = nil
        case .fail(let error, _, _) where Self.routeErrors.contains(error.kind) || error.kind.hasPrefix("http_3"):
            errors[job.queue] = "type \(job.type), latest error: \(error.kind)"
        case .fail, .postpone, .release, .giveBack, .extend: break
        }
    }

    /// Clears the errors of queues with no jobs to push, since they cannot show that their target has recovered.
    /// Behind a breaker that is not closed, failed jobs wait as scheduled ones.
    mutating func forgetIdle(among queues: [QueueFigures], isBehindBreaker: (String) -> Bool = { _ in false }) {
        for queue in queues where [.ready, .leased, .retrying].allSatisfy({ queue.count(of: $0) == 0 }) {
            if queue.count(of: .scheduled) == 0 || !isBehindBreaker(queue.name) { errors[queue.name] = nil }
        }
    }

    mutating func keep(where isPushedHere: (String) -> Bool) { errors = errors.filter { isPushedHere($0.key) } }
}
