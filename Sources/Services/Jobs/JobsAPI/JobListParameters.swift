import JobEngine
import Reactor
import Web

/// The parameters of the lists of jobs and of queues that choose a page.
enum JobPaging {
    static let limit = QueryParameter(
        "limit", .integer(in: 1...JobLimits.rowsPerPageMax), "Maximum number of items per page.")
    static let cursor = QueryParameter("cursor", .bytes, "The value of next from the previous page.")
}

/// The parameters of `GET /v1/jobs`.
enum JobListParameters {
    static let all: [Operation.Parameter] = [
        .query(queue), .query(state), .query(type), .query(tag), .query(sequence), .query(key), .query(parent),
        .query(from), .query(to), .query(endedAfter), .query(endedBefore), .query(search), .query(extras),
        .query(JobPaging.limit), .query(JobPaging.cursor),
    ]

    /// Nil stands for `unfinished`.
    static let state = QueryParameter<JobState?>(
        "state", .word(of: JobState.allCases.map { ($0.word, $0) } + [("unfinished", nil)]),
        "Only jobs in this state. With parent or tag also unfinished: in any state but the last three.")
    static let parent = QueryParameter(
        "parent", QueryShape(.string, expected: "The id of a job.") { JobID(String(decoding: $0, as: UTF8.self)) },
        "Only the children of this job, without its follow-ups.")
    static let search = QueryParameter(
        "search", name, "Only jobs with this text in their payload or in an error, ignoring the case of A to Z.")
    static let extras = QueryParameter(
        "with", QueryShape(.string, expected: "Any of \(extraWords), with commas between.", parse: readExtras),
        "A list with commas between. lastError, payload and result add those to each job; the last two may end a page "
            + "early, after 4 MiB. preview adds payloadStart and lastError.")

    static let queue = QueryParameter("queue", name, "Only jobs of this queue.")
    private static let type = QueryParameter("type", name, "Only jobs of this type.")
    static let tag = QueryParameter("tag", name, "Only jobs with this tag.")
    static let sequence = QueryParameter(
        "sequence", name, "With queue: the unfinished jobs of this sequence, and a dead one that blocks it, in order.")
    static let key = QueryParameter(
        "key", name, "With queue: the jobs of this limit key. Running ones come first, and then those that are next.")
    private static let from = QueryParameter("from", .time, "Only jobs enqueued at or after this time.")
    private static let to = QueryParameter("to", .time, "Only jobs enqueued at or before this time.")
    static let endedAfter = QueryParameter("endedAfter", .time, "Only jobs that ended at or after this time.")
    static let endedBefore = QueryParameter("endedBefore", .time, "Only jobs that ended before this time.")

    private static let name = QueryShape.text(max: JobLimits.nameBytesMax)
    private static let extraWords = JobListing.Extra.allCases.map(\.rawValue).joined(separator: ", ")

    static func filter(of exchange: HTTPExchange) -> JobFilter {
        var filter = JobFilter()
        filter.queue = exchange[queue]
        filter.state = exchange[state] ?? nil
        filter.type = exchange[type]
        filter.tag = exchange[tag]
        filter.sequence = exchange[sequence]
        filter.key = exchange[key]
        filter.from = exchange[from]
        filter.to = exchange[to]
        filter.endedAfter = exchange[endedAfter]
        filter.endedBefore = exchange[endedBefore]
        return filter
    }

    private static func readExtras(_ bytes: [UInt8]) -> Set<JobListing.Extra>? {
        let words = String(decoding: bytes, as: UTF8.self).split(separator: ",")
        let extras = words.compactMap { JobListing.Extra(rawValue: String($0)) }
        return !bytes.isEmpty && extras.count == words.count ? Set(extras) : nil
    }
}
