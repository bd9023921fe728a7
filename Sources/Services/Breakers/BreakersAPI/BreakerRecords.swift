import BreakerEngine
import Cluster
import Reactor

/// How the settings and overrides of breakers are kept in the registry.
enum BreakerRecords {
    /// Before the name of a breaker, or a prefix with `*`.
    private static let settingsPrefix = "breaker/"
    private static let statePrefix = "breaker-state/"
    /// Stands for all breakers.
    static let all = "*"
    /// How long a reset is kept: nodes that are away for longer learn of it from the owner.
    private static let resetTime = Interval.minutes(10)

    static func settingsKey(_ name: String) -> String { settingsPrefix + name }
    static func stateKey(_ name: String) -> String { statePrefix + name }

    static func records(in view: RegistryView) -> [RegistryRecord] {
        Array(view.entries(prefix: settingsPrefix)) + Array(view.entries(prefix: statePrefix))
    }

    /// The value and expiry of an override's record.
    static func overrideRecord(to state: BreakerState, for time: Interval?, now: WallTime) -> (
        value: [UInt8], until: WallTime?
    ) {
        let until = state == .closed ? now + resetTime : time.map { now + $0 }
        return (Array(#"{"state":"\#(state.word)"}"#.utf8), until)
    }

    /// A record that this version cannot read counts as none.
    static func rules(of records: [RegistryRecord]) -> BreakerRules {
        var settings: [String: BreakerSettings] = [:]
        var overrides: [String: BreakerOverride] = [:]
        var resetAt: UInt64 = 0
        for record in records {
            guard let value = record.value, let document = try? JSONDocument(value) else { continue }
            let errors = JSONErrors()
            if record.key.hasPrefix(settingsPrefix) {
                let name = String(record.key.dropFirst(settingsPrefix.count))
                settings[name] = BreakerSettings.shape.read(document.root, errors)
            } else if let word = document.root.member("state")?.string,
                let state = BreakerState.allCases.first(where: { $0.word == word })
            {
                let name = String(record.key.dropFirst(statePrefix.count))
                guard name != all else {
                    resetAt = record.version.time
                    continue
                }
                overrides[name] = BreakerOverride(
                    state: state, version: record.version.time, until: record.until, author: record.author,
                    reason: record.reason)
            }
        }
        return BreakerRules(settings: settings, overrides: overrides, resetAt: resetAt)
    }
}
