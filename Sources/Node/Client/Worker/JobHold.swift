import Reactor

/// The reason why a queue has jobs for a worker, but hands out none just now.
enum JobHold: Hashable, Sendable {
    case limit
    /// An ordered queue is idle and has a free slot, but its first ready job is of a type that this worker does not
    /// take. The queue's rate may keep that job from its own worker for `rateTime`.
    case blocked(queue: String, id: String, type: String, rateTime: Interval)
}

/// Decides how long a worker with `--until-empty` waits for held jobs. A pure core.
struct HoldWatch {
    private var blockedSince: [JobHold: MonotonicTime] = [:]

    /// A job that nobody takes within this time probably has no worker.
    private static let blockedTimeMax = Interval.seconds(5)

    /// Returns those of the current holds that are worth waiting for.
    mutating func passing(_ holds: [JobHold], at now: MonotonicTime) -> [JobHold] {
        blockedSince = Dictionary(holds.map { ($0, blockedSince[$0] ?? now) }) { first, _ in first }
        return holds.filter { hold in
            guard case .blocked(_, _, _, let rateTime) = hold else { return true }
            return now.since(blockedSince[hold] ?? now) < rateTime + Self.blockedTimeMax
        }
    }
}

extension WorkerPlan {
    func holds() throws(CommandFailure) -> [JobHold] {
        try queues.map(hold).compactMap(\.self)
    }

    /// A pause or an open breaker does not count, since it may last for hours.
    private func hold(of name: String) throws(CommandFailure) -> JobHold? {
        let encoded = NodeClient.percentEncoded(name)
        let answer = try client.ask("GET", "/v1/queues/" + encoded)
        guard answer.status != 404 else { return nil }
        guard answer.status == 200 else { throw NodeClient.failure(answer) }
        let queue = try QueueReport(answer: answer.body)
        let counts = queue.counts
        guard !queue.paused, queue.breakerState != "open" else { return nil }

        let isLimited = queue.breakerState == "half_open" || queue.rate != nil || queue.concurrency != nil
        let states = (try hasPassingHeld(queue, encoded) ? ["held"] : []) + (isLimited ? ["ready"] : [])
        guard try hasOwnJob(in: encoded, states: states) else { return nil }

        let isIdle = counts.leased == 0 && counts.retrying < queue.concurrency ?? 1
        guard isIdle, queue.ordered == true, !types.isEmpty,
            let first = try firstJob("queue=\(encoded)&state=ready"), !types.contains(first.type)
        else { return .limit }
        let rateTime = queue.rate.flatMap { DurationText.milliseconds(ofSum: $0.per) }
        return .blocked(
            queue: name, id: first.id, type: first.type, rateTime: .milliseconds(UInt64(clamping: rateTime ?? 0)))
    }

    /// A paused key, and a sequence in which nothing runs, may stand still for hours too.
    private func hasPassingHeld(_ queue: QueueReport, _ encoded: String) throws(CommandFailure) -> Bool {
        let counts = queue.counts
        guard counts.held > 0 else { return false }
        guard queue.unpausedHeld != false else { return counts.leased > 0 ? try countBehind(in: encoded) > 0 : false }
        if counts.leased > 0 { return true }
        return try counts.held > countBehind(in: encoded)
    }

    /// The jobs that wait in sequences.
    private func countBehind(in queue: String) throws(CommandFailure) -> Int {
        struct Sequences: Decodable { let waiting: Int }
        return try client.get("/v1/queues/\(queue)/sequences", as: Sequences.self).waiting
    }

    private func hasOwnJob(in queue: String, states: [String]) throws(CommandFailure) -> Bool {
        for state in states {
            for type in types.isEmpty ? [""] : types.map({ "&type=" + NodeClient.percentEncoded($0) }) {
                if try firstJob("queue=\(queue)&state=\(state)\(type)") != nil { return true }
            }
        }
        return false
    }

    /// A page may be empty before the end of its list.
    private func firstJob(_ filter: String) throws(CommandFailure) -> JobPage.Job? {
        var cursor: String? = ""
        while let more = cursor {
            let page = try client.get("/v1/jobs?limit=1&" + filter + more, as: JobPage.self)
            if let job = page.items.first { return job }
            cursor = page.next.map { "&cursor=" + NodeClient.percentEncoded($0) }
        }
        return nil
    }
}

private struct JobPage: Decodable {
    struct Job: Decodable {
        let id: String
        let type: String
    }

    let items: [Job]
    let next: String?
}
