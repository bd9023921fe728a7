package import Reactor

/// When a circuit breaker opens, and how it recovers.
package struct BreakerSettings: Hashable, Sendable {
    /// Only calls that ended within this time count.
    package var window = Interval.seconds(30)
    /// Fewer calls in the window open nothing: one failure of one call says little.
    package var minimumCalls = 20
    /// The share of failed calls that opens the breaker.
    package var failureRate = 0.5
    /// So many failures in a row open it too, if they span more than `window`. 0: never.
    package var failuresInARow = 5
    /// The share of slow calls that opens it.
    package var slowCallRate = 1.0
    /// A call that takes this long is slow.
    package var slowCallDuration = Interval.seconds(5)
    /// The rates must also be reached without the calls of the worst callers, one fewer than this. So a single host
    /// with a bad password does not open the circuit for all. Capped by the number of callers in the window.
    package var reporters = 2
    /// How long the breaker stays open at first. Doubles each time that a probe fails.
    package var openFor = Interval.seconds(5)
    package var openForMax = Interval.minutes(5)
    /// Calls let through, in the whole cluster, to find out whether the service has recovered.
    package var probes = 3
    /// Probes that must succeed.
    package var successesToClose = 3
    /// Failures with these HTTP statuses are the caller's own fault, and stay out of the failure rate.
    package var ignoreStatus = StatusPattern.defaults
    /// JSON handed to callers that are refused.
    package var fallback: [UInt8]?

    package init() {}

    package func ignores(status: Int) -> Bool {
        let matching = ignoreStatus.filter { $0.statuses.contains(status) }
        return !matching.isEmpty && !matching.contains { $0.isException }
    }
}

/// `404`, `4xx`, or an exception such as `!429`.
package struct StatusPattern: Hashable, Sendable {
    package let statuses: ClosedRange<Int>
    package let isException: Bool

    package static let defaults = ["4xx", "!408", "!425", "!429"].compactMap(StatusPattern.init)

    /// Nil: `text` is no such pattern.
    package init?(_ text: String) {
        isException = text.hasPrefix("!")
        let status = isException ? text.dropFirst() : text[...]
        guard status.utf8.count == 3, let first = status.first?.wholeNumberValue, (1...5).contains(first) else {
            return nil
        }
        if status.hasSuffix("xx") {
            statuses = first * 100...first * 100 + 99
        } else {
            guard let number = Int(status) else { return nil }
            statuses = number...number
        }
    }

    package var text: String {
        let status = statuses.count == 1 ? "\(statuses.lowerBound)" : "\(statuses.lowerBound / 100)xx"
        return isException ? "!" + status : status
    }
}

/// An operator's word on one breaker. It counts above what the breaker finds by itself.
package struct BreakerOverride: Hashable, Sendable {
    /// `forcedOpen`, `disabled` or `observe`; `closed` ends an outage and is over with that.
    package let state: BreakerState
    /// When it was made, on the clock that epochs are taken from.
    package let version: UInt64
    /// Nil if it has no end.
    package let until: WallTime?
    package let author: String
    package let reason: String

    package init(state: BreakerState, version: UInt64, until: WallTime? = nil, author: String = "", reason: String = "")
    {
        self.state = state
        self.version = version
        self.until = until
        self.author = author
        self.reason = reason
    }
}

/// The operators' settings and overrides for all breakers.
package struct BreakerRules: Sendable {
    /// By the name of a breaker, or by a prefix with `*` behind it.
    package let settings: [String: BreakerSettings]
    /// By the name of a breaker.
    package let overrides: [String: BreakerOverride]
    /// The latest reset of all breakers.
    package let resetAt: UInt64
    /// Prefixes that have settings, the longest first.
    private let prefixes: [(prefix: String, settings: BreakerSettings)]

    package init(
        settings: [String: BreakerSettings] = [:], overrides: [String: BreakerOverride] = [:], resetAt: UInt64 = 0
    ) {
        self.settings = settings
        self.overrides = overrides
        self.resetAt = resetAt
        prefixes = settings.filter { $0.key.hasSuffix("*") }.map { (String($0.key.dropLast()), $0.value) }
            .sorted { $0.prefix.utf8.count > $1.prefix.utf8.count }
    }

    /// Its own settings, or those of the longest prefix that has some, or the defaults.
    package func settings(of name: String) -> BreakerSettings {
        settings[name] ?? prefixes.first { name.utf8.starts(with: $0.prefix.utf8) }?.settings ?? BreakerSettings()
    }
}
