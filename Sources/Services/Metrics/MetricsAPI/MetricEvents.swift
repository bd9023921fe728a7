import MetricsEngine
import Reactor

/// The events of `POST /v1/metrics/events`, as read from its body.
enum MetricEvents {
    static let countMax = 1_000
    static let bodyMax = 1 << 20
    /// Bytes.
    static let nameMax = 256
    /// Characters of an error's message that are kept.
    static let messageMax = 1_000
    static let labelsMax = 10

    enum Kind: String, CaseIterable, Sendable {
        case request, query, error, user, operation, counter, gauge, timing
    }

    enum Outcome: String, CaseIterable, Sendable {
        case success, failure
    }

    /// `userSeed`: of the hashes of users.
    static func shape(userSeed: UInt64) -> JSONShape<ApplicationEvent> {
        .object { read(&$0, userSeed) }
    }

    private static let allMembers = [
        "route", "method", "status", "duration", "class", "message", "id", "name", "outcome", "value", "labels",
    ]

    private static func read(_ fields: inout JSONFields, _ userSeed: UInt64) -> ApplicationEvent? {
        let kind: Kind? = fields.required("kind", .word)
        switch kind {
        case .request: return readRequest(&fields)
        case .query: return fields.required("duration", .elapsed).map { .query(duration: $0) }
        case .error: return readError(&fields)
        case .user:
            return fields.required("id", .identifier).map { id in .user(hash: XXH3.hash(id.utf8.span, seed: userSeed)) }
        case .operation: return readOperation(&fields)
        case .counter, .gauge, .timing: return readNamed(&fields, kind)
        case nil:
            // Which members belong to it cannot be told: that the kind is wrong says enough.
            for name in allMembers { _ = fields.value(name) }
            return nil
        }
    }

    private static func readRequest(_ fields: inout JSONFields) -> ApplicationEvent? {
        let route = fields.required("route", .name)
        let method = fields.optional("method", .name).flatMap { FailureRuns.Method(rawValue: $0.uppercased()) }
        let status: Int? = fields.required("status", .integer(in: 100...599))
        let duration = fields.required("duration", .elapsed)
        guard let route, let status, let duration else { return nil }
        return .request(
            route: route, isError: status >= 500, duration: duration, isNeutral: status / 100 == 4, method: method)
    }

    private static func readError(_ fields: inout JSONFields) -> ApplicationEvent? {
        let kind = fields.required("class", .name)
        let message = fields.optional("message", .string) ?? ""
        let route = fields.optional("route", .name) ?? ""
        // The cut could take away the `@` by which a password is recognised.
        let safe = ForeignText.withoutSecrets(String(message.prefix(ForeignText.errorSearchedMax)))
        return kind.map { .error(kind: $0, message: String(safe.prefix(messageMax)), route: route) }
    }

    private static func readOperation(_ fields: inout JSONFields) -> ApplicationEvent? {
        let name = fields.required("name", .name)
        let outcome: Outcome? = fields.required("outcome", .word)
        let duration = fields.required("duration", .elapsed)
        guard let name, let outcome, let duration else { return nil }
        return .operation(name: name, isError: outcome == .failure, duration: duration)
    }

    private static func readNamed(_ fields: inout JSONFields, _ kind: Kind?) -> ApplicationEvent? {
        let name = fields.required("name", .name)
        let labels = fields.optional("labels", .labels) ?? []
        switch kind {
        case .counter:
            let value = fields.value("value") == nil ? 1 : fields.required("value", .number(in: 0...1e15))
            guard let name, let value else { return nil }
            return .counter(SeriesKey(.counter, name, labels: labels), by: value)
        case .gauge:
            let value = fields.required("value", .number(in: -1e15...1e15))
            guard let name, let value else { return nil }
            return .gauge(SeriesKey(.gauge, name, labels: labels), value)
        default:
            let duration = fields.required("value", .elapsed)
            guard let name, let duration else { return nil }
            return .timing(SeriesKey(.timing, name, labels: labels), duration: duration)
        }
    }
}

extension JSONShape where Output == UInt64 {
    /// A duration in microseconds: text with a unit, or a number of seconds, which may have a fraction.
    fileprivate static var elapsed: JSONShape {
        let phrase = "a duration such as \"45ms\", or a number of seconds such as 0.045"
        let secondsMax = 86_400.0
        return JSONShape { value, errors in
            let seconds: Double? =
                if let text = value.string {
                    (try? DurationText.parse(text.utf8.span)).map { $0 / .seconds(1) }
                } else {
                    value.double
                }
            guard let seconds else {
                errors.add(.invalidValue, at: value, "expected \(phrase), got \(value.excerpt)")
                return nil
            }
            guard (0...secondsMax).contains(seconds) else {
                errors.add(.outOfRange, at: value, "expected 0s to 24h, got \(value.excerpt)")
                return nil
            }
            return UInt64((seconds * 1e6).rounded())
        }
    }
}

extension JSONShape where Output == String {
    fileprivate static var name: JSONShape {
        .text("a text of 1 to \(MetricEvents.nameMax) bytes") { text in
            (1...MetricEvents.nameMax).contains(text.utf8.count) ? text : nil
        }
    }

    /// A user id: a string or an integer, since databases use both.
    fileprivate static var identifier: JSONShape {
        JSONShape { value, errors in
            value.isInteger ? value.sourceText : name.read(value, errors)
        }
    }
}

extension JSONShape where Output == [SeriesKey.Label] {
    fileprivate static var labels: JSONShape {
        JSONShape { value, errors in
            guard var members = value.members else {
                errors.add(.wrongType, at: value, "expected an object of labels, got \(value.kind.phrase)")
                return nil
            }
            var labels: [SeriesKey.Label] = []
            var count = 0
            while let member = members.next() {
                count += 1
                let text = JSONShape<String>.name.read(member.value, errors)
                guard let name = member.name.string, isLabelName(name) else {
                    errors.add(
                        .invalidValue, at: member.name,
                        "expected a label's name of letters, digits and _, other than \(ApplicationFamilies.nameLabel)")
                    continue
                }
                if let text { labels.append(SeriesKey.Label(name: name, value: text)) }
            }
            guard count <= MetricEvents.labelsMax else {
                errors.add(.outOfRange, at: value, "expected at most \(MetricEvents.labelsMax) labels, got \(count)")
                return nil
            }
            return labels.count == count ? labels : nil
        }
    }

    /// As Prometheus takes them; those that begin with `__` are its own.
    private static func isLabelName(_ name: String) -> Bool {
        guard (1...64).contains(name.utf8.count), name != ApplicationFamilies.nameLabel, !name.hasPrefix("__") else {
            return false
        }
        return name.utf8.enumerated().allSatisfy { index, byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "_"): true
            case UInt8(ascii: "0")...UInt8(ascii: "9"): index > 0
            default: false
            }
        }
    }
}
