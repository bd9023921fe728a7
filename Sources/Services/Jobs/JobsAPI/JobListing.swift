import Cluster
import Host
import JobEngine
import Reactor
import Web

/// `GET /v1/jobs`: a page of jobs, merged from all partitions unless one queue is asked for.
///
/// A list has one total order across all partitions, so the cursor is a single position after which every partition
/// resumes. A partition may stop after scanning a thousand rows with few matches, and report how far it got. Jobs that
/// other partitions found beyond that position are left for the next page.
struct JobListing: Sendable {
    private let call: JobExchange
    private let search: JobSearch
    private let extras: Set<Extra>
    /// Lists only this job's children. The search then has its tag, and `tag` is the one that the caller named.
    private let family: (parent: JobID, tag: String?)?

    private let limit: Int
    /// `state=unfinished`. Peers read `JobFilter`, which has one state, so this node filters their full pages.
    private let isUnfinishedOnly: Bool

    /// What `with` adds to each item. Without any, no payload or error is read.
    enum Extra: String, CaseIterable {
        case lastError, preview, payload, result
    }

    private static let limitDefault = 100
    /// The length of `payloadStart`, in Unicode scalars.
    private static let previewLength = 200
    /// Whole jobs are fetched in small batches, up to a byte limit.
    private static let detailsBatch = 10
    private static let detailsBytesMax = 4 << 20

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        var filter = JobListParameters.filter(of: exchange)
        let isUnfinishedOnly = exchange[JobListParameters.state] == .some(nil)
        let family = exchange[JobListParameters.parent].map { (parent: $0, tag: filter.tag) }
        if let family { filter.tag = family.parent.parentTag }
        // Otherwise it would scan every finished job that is kept.
        guard !isUnfinishedOnly || filter.tag != nil else {
            return exchange.respond(invalid: [JobListParameters.state.fault("unfinished needs parent or tag.")])
        }
        let text = exchange[JobListParameters.search]
        var extras = exchange[JobListParameters.extras] ?? []
        if text != nil || extras.contains(.preview) { extras.insert(.lastError) }
        let limit = exchange[JobPaging.limit] ?? limitDefault
        let cursor = exchange[JobPaging.cursor]

        if let queue = filter.queue, !call.admits([queue]) { return }
        // Page boundaries would leak information about the payloads in other queues.
        guard text == nil || filter.queue != nil || !call.isBound else {
            return exchange.respond(.forbidden, "This token is limited to some queues: name the queue to search.")
        }

        var search = JobSearch(
            filter, text: text, after: nil, limit: isUnfinishedOnly ? JobLimits.rowsPerPageMax : limit)
        search.position = cursor.flatMap { JobPosition(cursor: $0, of: search, service.node.sharedCursorSecret) }
        guard cursor == nil || search.position != nil else {
            return exchange.respond(.badCursor, "This cursor belongs to another cluster or another search.")
        }

        let listing = JobListing(
            call: call, search: search, extras: extras, family: family, limit: limit, isUnfinishedOnly: isUnfinishedOnly
        )
        call.perform { try await listing.answer() }
    }

    private func answer() async throws {
        let partition = search.filter.queue.map(call.jobs.partition) ?? family.map { call.jobPartition(of: $0.parent) }
        let partitions = partition.map { [$0] } ?? call.jobs.partitions
        let query: JobQuery =
            extras.contains(.lastError)
            ? .search(search) : .list(search.filter, after: search.position, limit: search.limit)
        let pages = zip(partitions, await call.askEach(query, of: partitions)).map { (partition: $0, reply: $1) }
        guard call.exchange.isAnswerable else { return }

        var merging = JobMerging(search.filter)
        var missing = MissingPartitions()
        var searched: [JobID: FoundJob] = [:]
        for page in pages {
            if case .answer(.jobs(let jobs, let next)) = page.reply {
                merging.add(jobs, next: next)
            } else if case .answer(.found(let jobs, let next)) = page.reply {
                merging.add(jobs.map(\.summary), next: next)
                for job in jobs { searched[job.summary.id] = job }
            } else {
                missing.add(page.partition, page.reply)
            }
        }
        if missing.count == pages.count { return missing.refuse(call) }

        let page = merging.page(limit: limit) { !isUnfinishedOnly || !$0.state.isSettled }
        let permitted = page.0.filter { call.permits($0.queue) && family?.tag.map($0.tags.contains) != false }
        let (items, endsAt) = try await items(of: permitted)
        let next = endsAt.map(search.filter.position) ?? page.next

        call.answer { json in
            json.array("items") { json in
                for (job, details) in items {
                    json.object { json in
                        job.write(to: &json)
                        searched[job.id]?.writeLastError(to: &json)
                        if let details { write(details, to: &json) }
                    }
                }
            }
            json.member("next", orNull: next?.text(of: search, call.node.sharedCursorSecret))
            missing.write(to: &json)
        }
    }

    /// Fetches the whole jobs, if the items need them. `endsAt` is the last job of a page that ends early. Previews
    /// alone never end a page, or fail it: they are left out instead.
    private func items(of jobs: [JobSummary]) async throws -> ([(JobSummary, JobDetails?)], endsAt: JobSummary?) {
        let needsAll = family != nil || extras.contains(.payload) || extras.contains(.result)
        guard needsAll || extras.contains(.preview) else { return (jobs.map { ($0, nil) }, nil) }
        var found: [JobID: JobDetails] = [:]
        var count = 0
        var bytes = 0
        while count < jobs.count, bytes < Self.detailsBytesMax, call.exchange.isAnswerable {
            let ids = jobs[count...].prefix(Self.detailsBatch).map(\.id)
            let batch = needsAll ? try await call.details(of: ids) : (try? await call.details(of: ids)) ?? []
            for job in batch { found[job.summary.id] = job }
            for id in ids where bytes < Self.detailsBytesMax {
                bytes += found[id].map { $0.payload.count + ($0.result?.count ?? 0) } ?? 0
                count += 1
            }
        }
        guard needsAll else { return (jobs.map { ($0, found[$0.id]) }, nil) }

        let kept = jobs.prefix(count).filter { job in
            found[job.id].map { details in family.map { !details.isFollowUp(of: $0.parent) } ?? true } ?? false
        }
        return (kept.map { ($0, found[$0.id]) }, count < jobs.count ? jobs.prefix(count).last : nil)
    }

    private func write(_ job: JobDetails, to json: inout JSONWriter) {
        let payload = job.plan.shown(job.payload)
        if extras.contains(.preview) {
            let text = String(decoding: payload.prefix(4 * Self.previewLength), as: UTF8.self)
            json.member("payloadStart", String(text.unicodeScalars.prefix(Self.previewLength)))
        }
        if extras.contains(.payload) { json.member("payload", json: payload) }
        if extras.contains(.result), let result = job.result { json.member("result", json: result) }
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
        return (names + times + [text].compactMap(\.self)).joined(separator: "\u{0}")
    }
}

extension JobPosition {
    /// The opaque cursor: the rank, the id and a keyed checksum, as 16 hexadecimal digits each.
    fileprivate func text(of search: JobSearch, _ secret: HashSecret) -> String {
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
