import JobEngine
import Reactor
import Web

/// The query of a list, or of a change to many messages. An unknown parameter is refused: ignoring it would turn
/// "delete those with this URL" into "delete all".
struct QStashFilter: Sendable {
    /// Nil matches any message.
    private(set) var ids: [JobID]?
    private(set) var count: Int?
    /// The cursor: where the page begins, and how many events of its first message the previous page already showed.
    private(set) var after: JobPosition?
    private(set) var skipped = 0
    /// A message must match one value in each set. An empty set matches everything.
    private var queues: Set<String> = []
    private var scheduleTags: Set<String> = []
    private var labelTags: Set<String> = []
    private var eventStates: Set<String> = []

    static let pageMax = 100
    private static let idsMax = 1_000

    /// `idsName` names the list of ids. The JavaScript SDK sends it in the query, and the Python SDK in the body.
    init(_ request: QStashRequest, idsName: String, takesState: Bool = false) throws {
        var texts: [String]?
        for (name, value) in request.query {
            switch name {
            case idsName, "messageId": texts = (texts ?? []) + value.split(separator: ",").map(String.init)
            case "queueName": queues.insert(try QStashName.queue(value))
            case "scheduleId": scheduleTags.insert(QStashName.schedule + value)
            case "label":
                let labels = value.split(separator: ",", omittingEmptySubsequences: false)
                labelTags.formUnion(labels.map { QStashName.label + $0 })
            case "count" where (Int(value) ?? 0) > 0: count = Int(value)
            case "state" where takesState && QStashMessage.states.contains(value): eventStates.insert(value)
            case "cursor" where !parseCursor(value): throw Problem.invalid("This cursor is not from this list.")
            case "cursor": break
            default:
                throw Problem.invalid(
                    "Cannot filter by this \(name). Known: \(idsName), messageId, queueName, scheduleId, label, count, "
                        + "cursor\(takesState ? ", state" : "").")
            }
        }

        if !request.body.isEmpty, let listed = try Self.ids(in: try request.json(), idsName) {
            texts = (texts ?? []) + listed
        }
        guard (texts?.count ?? 0) <= Self.idsMax else { throw Problem.invalid("At most \(Self.idsMax) ids at once.") }
        ids = texts.map { Set($0.compactMap(QStashName.id)).sorted(by: >) }
    }

    private static func ids(in document: JSONDocument, _ name: String) throws -> [String]? {
        let errors = JSONErrors()
        var fields = JSONFields(of: document.root, errors)
        let ids = fields.optional(name, .array(of: .string, countMax: idsMax))
        fields.reportExtraMembers()
        guard errors.isEmpty else { throw Problem.invalid("The body may only have \(name), a list of ids.") }
        return ids
    }

    private mutating func parseCursor(_ text: String) -> Bool {
        let numbers = text.split(separator: "-").compactMap { Int64($0) }
        guard numbers.count == 3 else { return text.isEmpty }
        after = numbers[1] == 0 ? nil : JobPosition(rank: UInt64(numbers[0]), id: JobID(rawValue: UInt64(numbers[1])))
        skipped = Int(numbers[2])
        return true
    }

    static func cursor(after position: JobPosition?, skipping skipped: Int = 0) -> String {
        "\(position?.rank ?? 0)-\(position?.id.rawValue ?? 0)-\(skipped)"
    }

    var pageSize: Int { min(count ?? Self.pageMax, Self.pageMax) }

    func jobFilter(_ state: JobState?) -> JobFilter {
        var filter = JobFilter()
        filter.type = QStashName.type
        filter.state = state
        filter.queue = queues.count == 1 ? queues.first : nil
        filter.tag = [scheduleTags, labelTags].first { $0.count == 1 }?.first
        return filter
    }

    func admits(_ job: JobSummary, _ state: JobState?) -> Bool {
        (queues.isEmpty || queues.contains(job.queue)) && (state ?? job.state) == job.state
            && [scheduleTags, labelTags].allSatisfy { $0.isEmpty || !$0.isDisjoint(with: job.tags) }
    }

    func admits(_ event: QStashMessage.Event) -> Bool { eventStates.isEmpty || eventStates.contains(event.state) }
}

extension QStashRequest {
    /// Returns one page of messages and the position of the next. A nil `state` matches every state.
    func page(
        _ filter: QStashFilter, _ state: JobState?, after position: JobPosition?, limit: Int
    ) async throws -> (messages: [QStashMessage], next: JobPosition?) {
        let (ids, next): ([JobID], JobPosition?)
        if let listed = filter.ids {
            let rest = listed.filter { $0 < (position?.id ?? JobID(rawValue: .max)) }
            ids = Array(rest.prefix(limit))
            next = rest.count > limit ? JobPosition(rank: 0, id: rest[limit - 1]) : nil
        } else {
            var merging = JobMerging(filter.jobFilter(state))
            for reply in await call.askEach(.list(filter.jobFilter(state), after: position, limit: limit)) {
                if case .jobs(let jobs, let next) = try reply.answer { merging.add(jobs, next: next) }
            }
            let page = merging.page(limit: limit)
            ids = page.0.filter { filter.admits($0, state) }.map(\.id)
            next = page.next
        }
        return (try await messages(ids).filter { filter.admits($0.summary, state) }, next)
    }

    /// Applies `change` to the messages in `state`, page by page from the filter's cursor. Adds its results to `done`,
    /// and stops at the filter's count. Throws on a timeout, so that a partial result cannot pass for a complete one.
    func sweep(
        _ filter: QStashFilter, _ state: JobState, done: Int = 0, _ change: ([QStashMessage]) async throws -> Int
    ) async throws -> (count: Int, next: JobPosition?) {
        var count = done
        var position = filter.after
        repeat {
            let left = (filter.count ?? .max) - count
            guard left > 0 else { break }
            guard call.exchange.isAnswerable else { throw Problem(.deadline, "The request timed out.") }
            let page = try await page(filter, state, after: position, limit: min(left, QStashFilter.pageMax))
            count += try await change(page.messages)
            position = page.next
        } while position != nil
        return (count, position)
    }
}
