import JobEngine
import Reactor
import Web

/// A job as QStash's clients see it. Fields that are not set are left out.
struct QStashMessage: Sendable {
    struct Event: Sendable {
        let time: WallTime
        let state: String
        var attempt: JobAttempt?
        /// For a retry: when the next attempt began, or is due.
        var nextAt: WallTime?
    }

    let details: JobDetails
    let message: PushMessage

    static let states = ["CREATED", "ACTIVE", "ERROR", "RETRY", "DELIVERED", "FAILED", "CANCELED"]

    /// Returns nil if the job is not a QStash message.
    init?(_ details: JobDetails) {
        guard let message = details.plan?.message else { return nil }
        self.details = details
        self.message = message
    }

    var summary: JobSummary { details.summary }
    var id: String { QStashName.text(of: summary.id) }
    var retriesMax: Int { Int(summary.attemptsMax) - 1 }
    var scheduleID: String? { summary.tags.value(after: QStashName.schedule) }

    func write(to json: inout JSONWriter) {
        writeHead(to: &json)
        json.member("notBefore", number: summary.notBefore.milliseconds)
        json.member("createdAt", number: summary.enqueuedAt.milliseconds)
        details.plan?.writeBody(details.payload, to: &json)
    }

    private func writeHead(to json: inout JSONWriter) {
        json.member("messageId", id)
        json.member("url", message.target.url)
        json.member("maxRetries", retriesMax)
        if let scheduleID { json.member("scheduleId", scheduleID) }
        details.plan?.writeOptions(queue: summary.queue, tags: summary.tags, to: &json)
    }

    func writeAsDead(to json: inout JSONWriter) {
        write(to: &json)
        json.member("dlqId", id)
        KeptResponse(details.attempts.last?.error?.detail ?? "").write(to: &json)
    }

    /// The message's events, newest first, derived from the job's last ten attempts.
    var events: [Event] {
        var events = [Event(time: summary.enqueuedAt, state: "CREATED")]
        for (index, attempt) in details.attempts.enumerated() {
            events.append(Event(time: attempt.startedAt, state: "ACTIVE"))
            guard attempt.ending == .failed, let end = attempt.endedAt else { continue }
            events.append(Event(time: end, state: "ERROR", attempt: attempt))
            if summary.state != .dead || index < details.attempts.count - 1 {
                let next = details.attempts.dropFirst(index + 1).first?.startedAt
                events.append(
                    Event(time: end, state: "RETRY", nextAt: next ?? (summary.state.isSettled ? nil : summary.stateAt)))
            }
        }
        let ends: [JobState: String] = [.completed: "DELIVERED", .dead: "FAILED", .cancelled: "CANCELED"]
        if let state = ends[summary.state] { events.append(Event(time: summary.stateAt, state: state)) }
        return events.reversed()
    }

    func write(_ event: Event, to json: inout JSONWriter) {
        json.member("time", number: event.time.milliseconds)
        json.member("state", event.state)
        writeHead(to: &json)
        if let delay = message.retryDelay { json.member("retryDelayExpr", delay) }
        if let next = event.nextAt { json.member("nextDeliveryTime", number: next.milliseconds) }
        if !message.isCallback {
            json.member(
                "body", (message.isRedacted ? Array("REDACTED".utf8) : message.body(of: details.payload)).base64)
        }
        guard let error = event.attempt?.error else { return }
        json.member("error", error.message)
        KeptResponse(error.detail).write(to: &json)
    }
}

extension KeptResponse {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("responseStatus", status)
        json.member("responseHeader", json: headers)
        json.member("responseBody", String(decoding: body, as: UTF8.self))
    }
}

// The fields that messages and schedules share.
extension JobPlan {
    func writeBody(_ payload: [UInt8], to json: inout JSONWriter) {
        guard let message, !message.isCallback else { return }
        json.member(
            message.kind == .base64 && !message.isRedacted ? "bodyBase64" : "body", json: Optional(self).shown(payload))
    }

    func writeOptions(queue: String, tags: [String], to json: inout JSONWriter) {
        guard let message else { return }
        json.member("method", message.method)
        json.member("header", json: message.target.headers.map { PushTarget.Header($0.name, "REDACTED") }.json)
        if let name = QStashName.name(ofQueue: queue) { json.member("queueName", name) }
        for followUp in followUps {
            guard let callback = followUp.job.plan?.message else { continue }
            json.member(callback.kind == .callback ? "callback" : "failureCallback", callback.target.url)
        }
        let labels = tags.values(after: QStashName.label)
        if let first = labels.first {
            json.member("label", first)
            json.member("labels", texts: labels)
        }
        if let delay = message.retryDelay { json.member("retryDelayExpression", delay) }
        guard let limit, limit.key != message.target.origin else { return }
        json.member("flowControlKey", limit.key)
        if let concurrency = limit.limit.concurrency, concurrency != QStashOptions.defaultParallelism {
            json.member("parallelism", concurrency)
        }
        if let rate = limit.limit.rate { json.member("rate", rate.count) }
        json.member("period", number: (limit.limit.rate?.per ?? .seconds(1)).wholeSeconds)
    }
}
