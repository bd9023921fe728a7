import JobEngine

/// Tells a broken target from a job that fails by itself, long before any job dies. A pure core.
struct PushFailures {
    /// By queue, since its last success.
    private var strikes: [String: Int] = [:]
    /// By queue: when a web page last completed one of its jobs, in monotonic milliseconds.
    private var webPages: [String: UInt64] = [:]

    private static let strikesMax = 2
    private static let webPageTime: UInt64 = 3_600_000
    private static let webPagesMax = 100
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

    mutating func noteWebPage(of queue: String, now: UInt64) {
        if webPages[queue] == nil { webPages = webPages.filter { $0.value + Self.webPageTime > now } }
        if webPages[queue] != nil || webPages.count < Self.webPagesMax { webPages[queue] = now }
    }

    /// The queues whose target has answered with a web page in the last hour.
    func queuesWithWebPages(now: UInt64) -> [String] {
        webPages.filter { $0.value + Self.webPageTime > now }.keys.sorted()
    }

    /// A queue without jobs to push has no way to prove that its target is back.
    mutating func forgetIdle(among queues: [QueueFigures]) {
        for queue in queues where [.ready, .leased, .retrying].allSatisfy({ queue.count(of: $0) == 0 }) {
            strikes[queue.name] = nil
        }
    }

    mutating func keep(where isPushedHere: (String) -> Bool) { strikes = strikes.filter { isPushedHere($0.key) } }
}
