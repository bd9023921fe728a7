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
        guard answer.status == 200, let queue = try? JSONDocument(answer.body) else { throw NodeClient.failure(answer) }
        let breaker = queue.root.member("breakerState")?.string
        guard queue.root.member("paused")?.boolean != true, breaker != "open" else { return nil }
        let isLimited =
            breaker == "half_open" || ["rate", "concurrency"].contains { queue.root.member($0)?.isNull == false }
        func count(_ state: String) -> Int64 { queue.root.member("counts")?.member(state)?.int64 ?? 0 }
        // A sequence in which nothing runs may stand still for hours too.
        let standing = count("held") > 0 && count("leased") == 0 ? try countBehind(in: encoded) : 0
        let states = (count("held") > standing ? ["held"] : []) + (isLimited ? ["ready"] : [])
        guard try hasOwnJob(in: encoded, states: states) else { return nil }

        let isIdle = count("leased") == 0 && count("retrying") < queue.root.member("concurrency")?.int64 ?? 1
        guard isIdle, queue.root.member("ordered")?.boolean == true, !types.isEmpty,
            let first = try firstJob("queue=\(encoded)&state=ready"), !types.contains(first.type)
        else { return .limit }
        let rateTime = queue.root.member("rate")?.member("per")?.string.flatMap { DurationText.milliseconds(ofSum: $0) }
        return .blocked(
            queue: name, id: first.id, type: first.type, rateTime: .milliseconds(UInt64(clamping: rateTime ?? 0)))
    }

    /// The jobs that wait in sequences. A node of the previous release has none, and does not know the route.
    private func countBehind(in queue: String) throws(CommandFailure) -> Int64 {
        let answer = try client.ask("GET", "/v1/queues/\(queue)/sequences")
        guard let overview = try? JSONDocument(answer.body) else { return 0 }
        return overview.root.member("waiting")?.int64 ?? 0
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
    private func firstJob(_ filter: String) throws(CommandFailure) -> (id: String, type: String)? {
        var cursor: String? = ""
        while let more = cursor {
            let answer = try client.request("GET", "/v1/jobs?limit=1&" + filter + more)
            guard let page = try? JSONDocument(answer.body) else { throw NodeClient.failure(answer) }
            if var items = page.root.member("items")?.elements, let job = items.next() {
                return (job.member("id")?.string ?? "", job.member("type")?.string ?? "")
            }
            cursor = page.root.member("next")?.string.map { "&cursor=" + NodeClient.percentEncoded($0) }
        }
        return nil
    }
}
