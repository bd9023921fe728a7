import JobEngine
import Reactor
import Web

// Delivers a QStash message. It gets no Standard Webhooks signature: that does not cover the URL, so a publisher could
// use it to forge another queue's push.

extension PushCall {
    /// QStash's default retry delay, for messages that do not set one.
    private static let defaultDelay = "1000 * exp(2.5 * (retried + 1))"

    /// The most bytes of a successful response that a callback includes. Matches QStash's message size limit.
    static let reportedBytesMax = 1 << 20

    var isAnswerReported: Bool { if case .message = order.destination { order.passesResultOn } else { false } }

    /// The parent of a callback.
    var reportedJob: JobID? {
        guard case .message(let message) = order.destination, message.isCallback else { return nil }
        return job.tags.value(after: "parent:").flatMap { JobID($0) }
    }

    func request(of message: PushMessage, _ keys: PushKeys, at now: WallTime) -> HTTPTransfer.Request {
        let id = QStashName.text(of: job.id)
        let url = message.target.calledURL
        let body =
            message.isCallback ? report(isFailure: message.kind == .failureCallback) : message.body(of: job.payload)
        var request = HTTPTransfer.Request(message.method, url)
        request.body = body.isEmpty && ["GET", "HEAD"].contains(message.method) ? nil : body
        request.headers = [
            ("Upstash-Message-Id", id), ("Upstash-Retried", "\(job.attempt - 1)"),
            ("Upstash-Signature", keys.qstashSignature(id: id, url: url, time: now.wholeSeconds, body: body)),
            // An empty value stops libcurl from adding a default.
            ("Content-Type", ""),
        ]
        if let schedule = job.tags.value(after: QStashName.schedule) {
            request.headers.append(("Upstash-Schedule-Id", schedule))
        }
        return request
    }

    func outcome(of message: PushMessage, _ result: HTTPClient.Outcome, at now: WallTime) -> Settlement.Outcome {
        let delay = RetryDelay.milliseconds(message.retryDelay ?? Self.defaultDelay, retried: Int(job.attempt) - 1).map(
            Interval.init(milliseconds:))
        switch result {
        case .failure(let failure): return .fail(JobError(failure), retryIn: delay, isFinal: false)
        case .success(let response) where response.isSuccess:
            // The request has limited the body already.
            let bytesMax = isAnswerReported ? .max : JobLimits.shortResultBytesMax
            return .complete(result: KeptResponse.json(of: response, bytesMax: bytesMax))
        case .success(let response):
            let kept = KeptResponse.json(of: response, bytesMax: JobLimits.errorBytesMax)
            let redirects = "only \(redirectsMax) redirects of 307 or 308 within the origin are followed"
            return .fail(
                JobError(response, detail: String(decoding: kept, as: UTF8.self), redirects: redirects),
                retryIn: Self.askedDelay(of: response, at: now).map { max($0, delay ?? order.backoff) } ?? delay,
                isFinal: response.status == 489 && response.header("Upstash-NonRetryable-Error")?.lowercased() == "true"
            )
        }
    }

    /// Many services send these with every answer, so they count only with status 429.
    private static let resetHeaders = ["X-RateLimit-Reset", "X-RateLimit-Reset-Requests", "X-RateLimit-Reset-Tokens"]

    /// `Retry-After`, or else the time until the last of the target's rate limits resets.
    private static func askedDelay(of response: HTTPTransfer.Response, at now: WallTime) -> Interval? {
        let resets = response.status == 429 ? resetHeaders.compactMap(response.header) : []
        return response.retryAfter(at: now) ?? resets.compactMap { delay(of: $0, at: now) }.max()
    }

    /// The body of a callback. Times are numbers and `sourceBody` is always there: applications reject anything else.
    private func report(isFailure: Bool) -> [UInt8] {
        var kept = ""
        var attempt = 1
        if let document = try? JSONDocument(job.payload, limits: JSONLimits(bytesMax: job.payload.count + 1)),
            let parent = document.root.member("parent")
        {
            let result = parent.member("result")?.sourceText ?? ""
            kept = parent.member("error")?.member("detail")?.string ?? result
            attempt = parent.member("attempt")?.integer(as: Int.self) ?? 1
        }

        let response = KeptResponse(kept)
        let id = reportedJob.map(QStashName.text) ?? ""
        var json = JSONWriter()
        json.object { json in
            json.member("status", response.status)
            json.member("header", json: response.headers)
            json.member("body", response.body.base64)
            json.member("retried", max(0, attempt - 1))
            json.member("maxRetries", source.map { Int($0.attemptsMax) - 1 } ?? 0)
            json.member("sourceMessageId", id)
            if isFailure { json.member("dlqId", id) }
            json.member("url", source?.message.target.url ?? "")
            json.member("method", source?.message.method ?? "POST")
            json.member("sourceHeader", json: (source?.message.target.headers ?? []).json)
            json.member("sourceBody", source.map { $0.message.body(of: $0.payload).base64 } ?? "")
            json.member("notBefore", number: (source?.notBefore ?? job.enqueuedAt).milliseconds)
            json.member("createdAt", number: reportedJob?.milliseconds ?? job.enqueuedAt.milliseconds)
            if let schedule = source?.tags.value(after: QStashName.schedule) { json.member("scheduleId", schedule) }
        }
        return json.bytes
    }
}

/// A target's response, as stored in a job's result or in the detail of its error.
struct KeptResponse {
    /// -1 if there was no response, as at QStash: applications take 0 for a success.
    private(set) var status = -1
    /// A JSON object from names to lists of values.
    private(set) var headers = Array("{}".utf8)
    private(set) var body: [UInt8] = []

    private static let headerBytesMax = 4 << 10

    init(_ text: String) {
        guard let document = try? JSONDocument(Array(text.utf8), limits: JSONLimits(bytesMax: text.utf8.count + 1))
        else { return }
        status = document.root.member("status")?.integer(as: Int.self) ?? -1
        headers = Array((document.root.member("header")?.sourceText ?? "{}").utf8)
        let encoded = document.root.member("body")?.string ?? ""
        body = (try? Base64.decode(encoded.utf8.span)) ?? []
    }

    /// Headers and body are cut to fit.
    static func json(of response: HTTPTransfer.Response, bytesMax: Int) -> [UInt8] {
        var headers = response.headers.prefix(JobLimits.headersMax).map { PushTarget.Header($0.name, $0.value) }
        while headers.json.count > headerBytesMax { headers.removeLast() }
        var json = JSONWriter()
        json.object { json in
            json.member("status", response.status)
            json.member("header", json: headers.json)
            json.member("body", Array(response.body.prefix((bytesMax - headerBytesMax - 64) / 4 * 3)).base64)
        }
        return json.bytes
    }
}

extension [PushTarget.Header] {
    /// An object from names to lists of values.
    var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            for (name, headers) in Dictionary(grouping: self, by: \.name).sorted(by: { $0.key < $1.key }) {
                json.member(name, texts: headers.map(\.value))
            }
        }
        return json.bytes
    }
}

extension PushMessage {
    var isCallback: Bool { kind == .callback || kind == .failureCallback }

    /// The bytes that were published. A callback has none.
    func body(of payload: [UInt8]) -> [UInt8] {
        guard let document = try? JSONDocument(payload, limits: JSONLimits(bytesMax: payload.count + 1)),
            let text = document.root.string
        else { return [] }
        return kind == .base64 ? (try? Base64.decode(text.utf8.span)) ?? [] : Array(text.utf8)
    }
}

extension [String] {
    /// The rest of the first tag that begins with `prefix`.
    func value(after prefix: String) -> String? { values(after: prefix).first }

    func values(after prefix: String) -> [String] {
        filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }
}
