import Reactor

/// Says why a queue's jobs do not start, for `tribe queues list`. It is the answer of `GET /v1/metrics/figures`.
/// Without those figures, which need the role `read`, it names only the causes that the queue itself shows.
struct QueueStandstill: Decodable {
    private struct Queue: Decodable {
        let name: String
        let waitingWorkers: Int?
    }

    private struct Breaker: Decodable {
        let name: String
        let state: String
    }

    /// Only the hundred busiest queues of each node are there.
    private var queues: [Queue] = []
    private var breakers: [Breaker] = []

    /// Workers that poll are not waiting all the time, so younger jobs say nothing of them.
    private static let patienceMilliseconds: Int64 = 5_000

    /// Returns nil if the queue moves, has nothing to do, or the cause is not known.
    ///
    /// - Parameter unserved: asks for the types of ready jobs that no worker takes.
    func cause(of queue: QueueReport, unserved: () -> [String] = { [] }) -> String? {
        let counts = queue.counts
        if queue.paused { return "paused" }
        if let breaker = breakers.first(where: { $0.name == queue.breaker }), breaker.state.hasSuffix("open") {
            let state = breaker.state == "half_open" ? "half open" : "open"
            return "breaker \(Terminal.cut(breaker.name, to: 40)) is \(state)"
        }
        if counts.ready == 0, counts.held > 0 {
            return "jobs wait for \(queue.unpausedHeld == false ? "paused keys" : "their limits") or sequences"
        }
        guard counts.ready > 0 else { return nil }
        if queue.ordered == true, counts.leased == 0, counts.retrying > 0 {
            return "ordered, and a job waits for its retry"
        }
        if let limit = queue.concurrency, counts.leased >= limit { return "at its concurrency limit of \(limit)" }

        guard queue.ageMilliseconds ?? 0 >= Self.patienceMilliseconds, queue.push == nil else { return nil }
        if case let types = unserved(), !types.isEmpty {
            return "no worker asks for jobs of type " + Terminal.cut(types.joined(separator: ", "), to: 80)
        }

        guard let figures = queues.first(where: { $0.name == queue.name }) else { return nil }
        let workers = figures.waitingWorkers ?? 0
        let isUnserved = workers == 0 && counts.leased == 0
        guard let rate = queue.rate.map({ "\($0.count) per \(Terminal.printable($0.per))" }) else {
            if isUnserved { return "no worker asks for jobs" }
            return counts.leased == 0 ? "its workers ask for other types" : nil
        }
        // A worker that polls while the rate is used up looks the same as none.
        if isUnserved { return "no worker is waiting, or its rate of \(rate) is used up" }
        return workers > 0 ? "limited to \(rate)" : nil
    }
}
