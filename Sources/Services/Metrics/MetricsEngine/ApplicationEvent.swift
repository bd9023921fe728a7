/// Something that an application reports about itself. Durations are in microseconds.
package enum ApplicationEvent: Hashable, Sendable {
    /// `isNeutral`: the request was bad, or its client left. Neither shows that the route works.
    case request(
        route: String, isError: Bool, duration: UInt64, isNeutral: Bool = false, method: FailureRuns.Method? = nil)
    case query(duration: UInt64)
    /// `kind`: the error's class. `route`: where it happened, if that is known.
    case error(kind: String, message: String, route: String)
    /// The hash of the user's id, which is the same on all nodes. The id itself is not kept.
    case user(hash: UInt64)
    /// A call to another service.
    case operation(name: String, isError: Bool, duration: UInt64)
    case counter(SeriesKey, by: Double)
    case gauge(SeriesKey, Double)
    case timing(SeriesKey, duration: UInt64)
}

/// Identifies a series.
package struct SeriesKey: Hashable, Comparable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case request = 1
        case operation = 2
        case counter = 3
        case gauge = 4
        case timing = 5

        /// Whether its values are durations.
        package var isTimed: Bool {
            switch self {
            case .request, .operation, .timing: true
            case .counter, .gauge: false
            }
        }
    }

    package struct Label: Hashable, Comparable, Sendable {
        package let name: String
        package let value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }

        package static func < (left: Label, right: Label) -> Bool {
            (left.name, left.value) < (right.name, right.value)
        }
    }

    package let kind: Kind
    /// For a request, this is its route.
    package let name: String
    /// In the order of their names.
    package let labels: [Label]

    package init(_ kind: Kind, _ name: String, labels: [Label] = []) {
        self.kind = kind
        self.name = name
        self.labels = labels.sorted()
    }

    /// Whether the series is one route or one operation, and so keeps `FailureRuns`.
    package var hasRuns: Bool { (kind == .request || kind == .operation) && self != .other(kind) }

    /// Where events go once there are as many series as there may be.
    static func other(_ kind: Kind) -> SeriesKey { SeriesKey(kind, "other") }

    package static func < (left: SeriesKey, right: SeriesKey) -> Bool {
        guard left.kind == right.kind else { return left.kind.rawValue < right.kind.rawValue }
        guard left.name == right.name else { return left.name < right.name }
        return left.labels.lexicographicallyPrecedes(right.labels)
    }
}
