import Cluster
import Host
import JobEngine
import Reactor
import Web

// Pages of jobs from several partitions, and the cursors between them.

extension JobExchange {
    /// Sets the search's position from `?cursor=`. If that is invalid, responds with an error and returns false.
    func resume(_ search: inout JobSearch) -> Bool {
        guard let cursor = exchange[JobPaging.cursor] else { return true }
        search.position = JobPosition(cursor: cursor, of: search, node.sharedCursorSecret)
        guard search.position == nil else { return true }
        exchange.respond(.badCursor, "This cursor belongs to another cluster or another search.")
        return false
    }

    /// Asks the partitions for a page each, and throws if none answers. `searched` is filled by a `JobQuery.search`.
    func pages(
        of query: JobQuery, _ filter: JobFilter, in partitions: [JobPartitionID]
    ) async throws -> (JobMerging, MissingPartitions, searched: [JobID: FoundJob]) {
        var merging = JobMerging(filter)
        var missing = MissingPartitions()
        var searched: [JobID: FoundJob] = [:]
        for (partition, reply) in zip(partitions, await askEach(query, of: partitions)) {
            if case .answer(.jobs(let jobs, let next)) = reply {
                merging.add(jobs, next: next)
            } else if case .answer(.found(let jobs, let next)) = reply {
                merging.add(jobs.map(\.summary), next: next)
                for job in jobs { searched[job.summary.id] = job }
            } else {
                missing.add(partition, reply)
            }
        }
        guard missing.count < partitions.count else { throw missing.problem }
        return (merging, missing, searched)
    }
}

/// Merges the pages that several partitions returned for one list.
struct JobMerging {
    private let filter: JobFilter
    private var jobs: [JobSummary] = []
    /// The earliest position at which a partition stopped. Nil if all partitions reached their end.
    private var frontier: JobPosition?

    init(_ filter: JobFilter) { self.filter = filter }

    /// `next` is nil if the partition has no more jobs.
    mutating func add(_ more: [JobSummary], next: JobPosition?) {
        jobs += more
        guard let next else { return }
        frontier = frontier.map { filter.isInOrder(next, $0) ? next : $0 } ?? next
    }

    /// The jobs of the page, and where the next one begins.
    func page(limit: Int, where isWanted: (JobSummary) -> Bool = { _ in true }) -> ([JobSummary], next: JobPosition?) {
        let sorted = jobs.filter(isWanted).map { (job: $0, position: filter.position(of: $0)) }
            .filter { found in frontier.map { !filter.isInOrder($0, found.position) } ?? true }
            .sorted { filter.isInOrder($0.position, $1.position) }
        let page = sorted.prefix(limit)
        let next = sorted.count > limit ? page.last?.position : frontier
        return (page.map(\.job), next)
    }
}

/// The partitions that did not answer a query. They are listed in the response.
struct MissingPartitions {
    private var replies: [(partition: JobPartitionID, reply: JobReply)] = []

    var count: Int { replies.count }

    mutating func add(_ partition: JobPartitionID, _ reply: JobReply) { replies.append((partition, reply)) }

    /// Responds with the first partition's problem. Used when no partition answered.
    func refuse(_ call: JobExchange) { call.exchange.respond(problem) }

    var problem: Problem { replies.first.flatMap { Problem($0.reply) } ?? .unexpectedAnswer }

    /// Writes nothing if all partitions answered.
    func write(to json: inout JSONWriter) {
        guard !replies.isEmpty else { return }
        json.array("missing") { json in
            for (partition, reply) in replies.sorted(by: { $0.partition < $1.partition }) {
                json.object { json in
                    json.member("partition", Int(partition.rawValue))
                    if case .unavailable(let outage, _) = reply, let node = outage.nodes.first {
                        json.member("node", node.text)
                    }
                }
            }
        }
    }
}

extension JobSearch {
    /// The search parameters as text. The cursor's checksum covers them, so it is valid only for this search.
    fileprivate var words: String {
        let names = [filter.queue, filter.state?.word, filter.type, filter.tag].map { $0 ?? "" }
        let times = [filter.from, filter.to].map { $0.map(String.init) ?? "" }
        let ended = filter.hasEndBounds ? "\r\(filter.endedAfter ?? .zero) \(filter.endedBefore ?? .never)" : nil
        let others = [text, filter.sequence.map { "\n" + $0 }, filter.key.map { "\t" + $0 }, ended].compactMap(\.self)
        return (names + times + others).joined(separator: "\u{0}")
    }
}

extension JobPosition {
    /// The opaque cursor: the rank, the id and a keyed checksum, as 16 hexadecimal digits each.
    func text(of search: JobSearch, _ secret: HashSecret) -> String {
        let place = JobID(rawValue: rank).description + id.description
        return place + Self.check(place, search, secret)
    }

    fileprivate init?(cursor: [UInt8], of search: JobSearch, _ secret: HashSecret) {
        let text = String(decoding: cursor, as: UTF8.self)
        guard cursor.count == 48, let rank = JobID(String(text.prefix(16))),
            let id = JobID(String(text.dropFirst(16).prefix(16))),
            text.hasSuffix(Self.check(String(text.prefix(32)), search, secret))
        else { return nil }
        self.init(rank: rank.rawValue, id: id)
    }

    private static func check(_ place: String, _ search: JobSearch, _ secret: HashSecret) -> String {
        let words = place + search.words
        return JobID(rawValue: secret.hash(words.utf8.span) >> 1).description
    }
}
