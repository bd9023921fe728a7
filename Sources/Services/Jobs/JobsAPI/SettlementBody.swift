import JobEngine
import Reactor
import Web

/// Parses a worker's settlement of a job, sent alone or in a batch.
enum SettlementBody {
    enum Word: String, CaseIterable {
        case complete, fail, extend, release
    }

    private static let members = [
        "token", "result", "error", "retryIn", "retryAfter", "retry", "lease", "progress", "reason", "refund",
        "log",
    ]

    static let shape = JSONShape<Settlement>.object { fields in
        let id = fields.required("id", .jobID)
        let word: Word? = fields.required("outcome", .word)
        guard let word else {
            // Consume the members of all outcomes, so that they are not also reported as unknown.
            for name in members {
                _ = fields.value(name)
            }
            return nil
        }
        let settlement = read(&fields, word, of: id ?? JobID(rawValue: 0))
        return id == nil ? nil : settlement
    }

    /// Reads the lease token, the log and the members that belong to the given outcome.
    static func read(_ fields: inout JSONFields, _ word: Word, of id: JobID) -> Settlement? {
        let token = fields.required("token", .jobToken)
        let outcome: Settlement.Outcome
        switch word {
        case .complete: outcome = .complete(result: fields.optional("result", .result))
        case .fail:
            let error = fields.optional("error", error) ?? JobError()
            let retryIn = fields.optional("retryIn", .duration(in: JobRanges.delay))
            let isFinal = fields.optional("retry", .boolean) == false
            if isFinal, retryIn != nil { fields.addError("retryIn", "cannot be combined with \"retry\": false") }
            let retryAfter = fields.optional("retryAfter", .duration(in: JobRanges.delay))
            if retryAfter != nil, isFinal || retryIn != nil {
                fields.addError("retryAfter", "cannot be combined with retryIn or \"retry\": false")
            }
            outcome =
                retryAfter.map { .postpone(error, atLeast: $0) } ?? .fail(error, retryIn: retryIn, isFinal: isFinal)
        case .extend:
            let lease = fields.optional("lease", .duration(in: JobRanges.lease))
            outcome = .extend(lease: lease, progress: fields.optional("progress", .shortSource))
        case .release:
            let delay = fields.optional("retryIn", .duration(in: JobRanges.delay))
            let reason = fields.optional("reason", .errorText)
            outcome = .release(after: delay, reason: reason, refunds: fields.optional("refund", .boolean) ?? false)
        }
        var settlement = token.map { Settlement(id: id, token: $0, outcome: outcome) }
        if let log = LineBatch.read(&fields) { settlement?.log = log }
        return settlement
    }

    private static let error = JSONShape<JobError>.object { fields in
        let kind = fields.optional("class", .errorText)
        let message = fields.optional("message", .errorText)
        let detail = fields.optional("detail", .errorText)
        return JobError(kind: kind ?? "", message: message ?? "", detail: detail ?? "")
    }
}

extension JSONShape where Output == String {
    /// Truncates long text, so that a long stack trace does not get the report rejected.
    fileprivate static var errorText: JSONShape {
        JSONShape { value, errors in JSONShape.string.read(value, errors).map(JobError.cut) }
    }
}

extension JSONShape where Output == [UInt8] {
    /// The result of a job or a step.
    static var result: JSONShape { source(bytesMax: JobLimits.resultBytesMax) }
    /// Progress, or the data of a notification.
    static var shortSource: JSONShape { source(bytesMax: JobLimits.shortResultBytesMax) }

    /// Any JSON value, unchanged.
    private static func source(bytesMax: Int) -> JSONShape {
        JSONShape { value, errors in
            guard value.span.count <= bytesMax else {
                let most = ByteSize.render(bytesMax)
                errors.add(.tooLong, at: value, "expected JSON of at most \(most), got \(value.span.count) bytes")
                return nil
            }
            return JSONShape.source.read(value, errors)
        }
    }
}

extension JSONShape where Output == JobID {
    static var jobID: JSONShape { .text("the id of a job") { JobID($0) } }
}

extension JSONShape where Output == JobToken {
    static var jobToken: JSONShape { .text("the token of a lease") { JobToken($0) } }
}

extension JobToken {
    /// The token as 16 hexadecimal digits. Within a queue, later leases sort after earlier ones.
    var text: String { JobID(rawValue: rawValue).description }

    init?(_ text: String) {
        guard let digits = JobID(text) else { return nil }
        self.init(rawValue: digits.rawValue)
    }
}
