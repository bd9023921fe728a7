import JobEngine
import Reactor
import Web

/// One attempt to push a job: builds the HTTP request and interprets the response. Does no I/O.
struct PushCall: Sendable {
    let job: LeasedJob
    let order: PushOrder
    /// For a QStash callback, the message that it reports on.
    var source: CallbackSource?

    /// The longest delay before the next attempt that a response can ask for.
    static let delayMax = Interval.days(1)
    /// An error quotes at most this many bytes of the response.
    private static let excerptMax = 2 << 10

    /// A queue's target is set once by an admin, who can correct it. A message's URL comes from an application.
    var redirectsMax: Int { if case .message = order.destination { 3 } else { 0 } }

    /// Nobody asks for the response to a QStash message, except through a callback.
    private var resultBytesMax: Int {
        if case .queue = order.destination, job.terms.hasOffers { return JobLimits.resultBytesMax }
        return JobLimits.shortResultBytesMax
    }

    /// Returns nil if the job has no destination.
    func request(_ keys: PushKeys, at now: WallTime) -> HTTPTransfer.Request? {
        var request: HTTPTransfer.Request
        let target: PushTarget
        switch order.destination {
        case .none: return nil
        case .message(let message):
            request = self.request(of: message, keys, at: now)
            target = message.target
        case .queue(let queue):
            var json = JSONWriter(capacity: 256 + job.payload.count)
            job.write(to: &json, withExpiry: false)
            request = HTTPTransfer.Request("POST", queue.calledURL)
            target = queue
            request.body = json.bytes
            request.headers = keys.webhookHeaders(id: job.id.description, time: now.wholeSeconds, body: json.bytes)
            request.headers.append(("Content-Type", "application/json"))
        }

        let own = Set(target.headers.map { $0.name.lowercased() })
        request.headers = request.headers.filter { !own.contains($0.name.lowercased()) }
        request.headers += target.headers.map { ($0.name, $0.value) }
        request.alias = target.origin
        request.timeout = Int(min(order.timeout, JobRanges.lease.upperBound).milliseconds)
        request.bodyMax = isAnswerReported ? Self.reportedBytesMax : resultBytesMax
        // Truncate a long response: treating it as an error would repeat a call that succeeded.
        request.cutsLongBody = true
        return request
    }

    func outcome(of result: HTTPClient.Outcome, at now: WallTime) -> Settlement.Outcome {
        if case .message(let message) = order.destination { return outcome(of: message, result, at: now) }
        switch result {
        case .failure(let failure): return .fail(JobError(failure), retryIn: nil, isFinal: false)
        case .success(let response) where response.isSuccess && response.isWebPage:
            return .fail(.webPage, retryIn: nil, isFinal: false)
        case .success(let response) where response.isSuccess:
            let isJSON = !response.isCut && (try? JSONDocument(response.body)) != nil
            return .complete(result: isJSON ? response.body : nil)
        case .success(let response):
            let detail = String(decoding: response.body.prefix(Self.excerptMax), as: UTF8.self)
            var error = JobError(response, detail: detail)
            error.adoptHandlerError(in: response.body)
            return .fail(
                error, retryIn: response.retryAfter(at: now).map { max($0, order.backoff) },
                isFinal: response.status == 410)
        }
    }
}

extension HTTPTransfer.Response {
    var isSuccess: Bool { (200..<300).contains(status) }

    /// Where a 307 or 308 leads, unless that is another origin, which must not get the request's secret headers.
    func redirect(within url: String) -> String? {
        guard status == 307 || status == 308, let base = HTTPURL(url),
            let target = header("Location").flatMap({ HTTPURL($0, relativeTo: base) }), target.hasOrigin(of: base)
        else { return nil }
        return target.text
    }

    /// A login page answers like this, and so does Next.js to a POST to any page. No handler has run then.
    fileprivate var isWebPage: Bool {
        let text = body.trimmingPrefix("\u{FEFF}".utf8).drop { $0 <= UInt8(ascii: " ") }
        let start = String(decoding: text.prefix(16), as: UTF8.self).lowercased()
        return start.hasPrefix("<!doctype html") || start.hasPrefix("<html")
    }

    /// The `Retry-After` delay.
    func retryAfter(at now: WallTime) -> Interval? { header("Retry-After").flatMap { PushCall.delay(of: $0, at: now) } }
}

extension PushCall {
    /// Reads a response header that says when to come back: seconds, a Unix time, a duration such as `6m5s`, or a date.
    /// Returns the delay, up to `delayMax`.
    static func delay(of text: String, at now: WallTime) -> Interval? {
        var delay: Double?
        if text.allSatisfy("0123456789.".contains), let number = Double(text) {
            let milliseconds = number > 1e12 ? number : number * 1_000
            delay = number > 1e9 ? milliseconds - Double(now.milliseconds) : milliseconds
        } else if let duration = DurationText.milliseconds(ofSum: text) {
            delay = Double(duration)
        } else if let time = try? Timestamp(rfc3339: text.utf8.span) {
            delay = Double(time.milliseconds) - Double(now.milliseconds)
        } else if let time = HTTPTransfer.time(ofDate: text) {
            delay = Double(time.milliseconds) - Double(now.milliseconds)
        }
        return delay.map { .milliseconds(UInt64(min(max($0, 0), Double(delayMax.milliseconds)))) }
    }
}

extension PushTarget {
    /// The URL with its bytes beyond ASCII percent-encoded, because servers refuse them in a request line. The host
    /// name stays as it is.
    var calledURL: String {
        let afterScheme = url.utf8.firstRange(of: "://".utf8)?.upperBound ?? url.startIndex
        let pathStart = url.utf8[afterScheme...].firstIndex(where: "/?#".utf8.contains) ?? url.endIndex
        return url.unicodeScalars[pathStart...].reduce(into: String(url.unicodeScalars[..<pathStart])) { text, scalar in
            let character = String(scalar)
            text += scalar.isASCII ? character : PercentCoding.encode(character.utf8.span)
        }
    }
}

extension JobError {
    fileprivate static let webPage = JobError(
        kind: "web_page", message: "The target answered with a web page, so its URL is probably not a job route.")

    init(_ failure: HTTPTransfer.Failure) {
        let kind = if case .forbidden = failure { "forbidden_address" } else { "no_answer" }
        self.init(kind: kind, message: "\(failure)")
    }

    init(_ response: HTTPTransfer.Response, detail: String, redirects: String = "redirects are not followed") {
        // Drop the query: a redirect to a login page repeats the original URL there, secrets included.
        let place =
            response.header("Location").map { " with the location " + $0.prefix { $0 != "?" && $0 != "#" }.prefix(512) }
            ?? ""
        let hint = (300..<400).contains(response.status) ? "\(place), and \(redirects)" : ""
        self.init(
            kind: "http_\(response.status)", message: "The target answered \(response.status)\(hint).", detail: detail)
    }

    /// Copies the message and detail from the body's `error`, which is a string or an object like a worker's error.
    fileprivate mutating func adoptHandlerError(in body: [UInt8]) {
        guard let document = try? JSONDocument(body), let error = document.root.member("error") else { return }
        if let text = error.string ?? error.member("message")?.string, !text.isEmpty { message = Self.cut(text) }
        if let text = error.member("detail")?.string { detail = Self.cut(text) }
    }

    /// Truncates one field of an error to the length that is stored.
    static func cut(_ text: String) -> String { text.cut(toBytes: JobLimits.errorBytesMax) }
}

extension PushTarget {
    /// Headers that users may not set, because they frame, route or sign the request.
    private static let reserved: Set = [
        "host", "content-length", "transfer-encoding", "connection", "keep-alive", "upgrade", "expect", "te", "trailer",
        "proxy-connection", "upstash-signature", "upstash-message-id", "upstash-retried", "upstash-schedule-id",
    ]
    /// Tribe sets these for a queue's target. A QStash message may relay those of a webhook.
    private static let webhookHeaders: Set = ["webhook-id", "webhook-timestamp", "webhook-signature"]

    static func isReserved(_ header: Header) -> Bool { reserved.contains(header.name.lowercased()) }

    /// Says what is wrong with a header of a queue's target, without quoting its value.
    static func objection(to header: Header) -> String? {
        guard !isReserved(header), !webhookHeaders.contains(header.name.lowercased()) else {
            return "\(header.name) is set by Tribe: leave it out"
        }
        return syntaxError(in: header)
    }

    static func syntaxError(in header: Header) -> String? {
        let isToken = header.name.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "!#$%&'*+-.^_`|~".contains($0))
        }
        guard isToken, !header.name.isEmpty else { return "a header's name has only letters, digits and signs like -" }
        guard header.value.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) else { return nil }
        return "the value of \(header.name) has a line break or another control character: remove it"
    }
}
