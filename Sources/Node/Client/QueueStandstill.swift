import Reactor

/// Says why a queue's jobs do not start, for `tribe queues list`.
struct QueueStandstill {
    /// By queue. Only the hundred busiest queues of each node are there.
    private var waitingWorkers: [String: Int64] = [:]
    private var breakerStates: [String: String] = [:]

    /// Workers that poll are not waiting all the time, so younger jobs say nothing of them.
    private static let patienceMilliseconds: Int64 = 5_000

    /// Without figures, which need the role `read`, it names only the causes that the queue itself shows.
    init() {}

    /// `figures`: the answer of `GET /v1/metrics/figures`.
    init(figures: JSONValue) {
        if var queues = figures.member("queues")?.elements {
            while let queue = queues.next() {
                waitingWorkers[queue.member("name")?.string ?? ""] = queue.member("waitingWorkers")?.int64 ?? 0
            }
        }
        if var breakers = figures.member("breakers")?.elements {
            while let breaker = breakers.next() {
                breakerStates[breaker.member("name")?.string ?? ""] = breaker.member("state")?.string
            }
        }
    }

    /// Returns nil if the queue moves, has nothing to do, or the cause is not known.
    func cause(of queue: JSONValue) -> String? {
        func count(_ state: String) -> Int64 { queue.member("counts")?.member(state)?.int64 ?? 0 }
        if queue.member("paused")?.boolean == true { return "paused" }
        if let name = queue.member("breaker")?.string, let state = breakerStates[name], state.hasSuffix("open") {
            return "breaker \(Terminal.cut(name, to: 40)) is \(state == "half_open" ? "half open" : "open")"
        }
        guard count("ready") > 0 else { return count("held") > 0 ? "jobs wait for their limits or sequences" : nil }
        if queue.member("ordered")?.boolean == true, count("leased") == 0, count("retrying") > 0 {
            return "ordered, and a job waits for its retry"
        }
        if let limit = queue.member("concurrency")?.int64, count("leased") >= limit {
            return "at its concurrency limit of \(limit)"
        }

        let age = queue.member("oldestAge")?.string.flatMap { try? DurationText.parse($0.utf8.span) }
        guard age?.milliseconds ?? 0 >= Self.patienceMilliseconds else { return nil }
        guard queue.member("push") == nil, let workers = waitingWorkers[queue.member("name")?.string ?? ""] else {
            return nil
        }
        let isUnserved = workers == 0 && count("leased") == 0
        guard let rate = Self.rateText(of: queue) else {
            if isUnserved { return "no worker asks for jobs" }
            return count("leased") == 0 ? "its workers ask for other types" : nil
        }
        // A worker that polls while the rate is used up looks the same as none.
        if isUnserved { return "no worker is waiting, or its rate of \(rate) is used up" }
        return workers > 0 ? "limited to \(rate)" : nil
    }

    private static func rateText(of queue: JSONValue) -> String? {
        guard let count = queue.member("rate")?.member("count")?.int64,
            let period = queue.member("rate")?.member("per")?.string
        else { return nil }
        return "\(count) per \(Terminal.printable(period))"
    }
}
