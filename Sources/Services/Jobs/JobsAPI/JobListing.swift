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
        guard !isUnfinishedOnly || filter.tag != nil || filter.sequence != nil else {
            return exchange.respond(invalid: [JobListParameters.state.makeError("unfinished needs parent or tag.")])
        }
        guard filter.sequence == nil || filter.queue != nil else {
            return exchange.respond(invalid: [JobListParameters.sequence.makeError("This needs queue.")])
        }
        guard filter.key == nil || (filter.queue != nil && filter.sequence == nil) else {
            return exchange.respond(invalid: [JobListParameters.key.makeError("This needs queue, and no sequence.")])
        }
        guard !filter.hasEndBounds || (!isUnfinishedOnly && filter.state?.isSettled != false) else {
            let reason = "With endedAfter or endedBefore, give completed, dead or cancelled."
            return exchange.respond(invalid: [JobListParameters.state.makeError(reason)])
        }
        let text = exchange[JobListParameters.search]
        var extras = exchange[JobListParameters.extras] ?? []
        if text != nil || extras.contains(.preview) { extras.insert(.lastError) }
        let limit = exchange[JobPaging.limit] ?? limitDefault

        if let queue = filter.queue, !call.admits([queue]) { return }
        // Page boundaries would leak information about the payloads in other queues.
        guard text == nil || filter.queue != nil || !call.isBound else {
            return exchange.respond(.forbidden, "This token is limited to some queues: name the queue to search.")
        }

        var search = JobSearch(
            filter, text: text, after: nil, limit: isUnfinishedOnly ? JobLimits.rowsPerPageMax : limit)
        guard call.resume(&search) else { return }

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
        let (merging, missing, searched) = try await call.pages(of: query, search.filter, in: partitions)
        guard call.exchange.isAnswerable else { return }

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
        if extras.contains(.payload) {
            json.member("payload", json: payload)
            if let edits = job.edits { edits.write(to: &json) } else { json.member("edits", 0) }
        }
        if extras.contains(.result), let result = job.result { json.member("result", json: result) }
    }
}
