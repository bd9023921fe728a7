import MetricsEngine
import Reactor
import Web

/// Turns the members' counts of Redis commands and errors into the timeline's rates per minute. A pure core.
///
/// Each member is compared with itself, so one that restarts or misses a look causes no jump.
struct RedisRates {
    private var former: [String: (commands: Double, errors: Double)] = [:]
    /// The wall clock, in steps of `LookPace.idleInterval`.
    private var slot: UInt64 = 0

    /// `members`: those that have answered.
    mutating func take(_ samples: [MetricFamily.Sample], members: [String], at wall: WallTime) -> [Timeline.Reading] {
        let now = wall.milliseconds / LookPace.idleInterval
        guard now != slot else { return [] }
        var counts = Dictionary(members.map { ($0, (commands: 0.0, errors: 0.0)) }) { $1 }
        for sample in samples where sample.labels.count == 2 {
            if sample.labels[1].1 == "errors" {
                counts[sample.labels[0].1]?.errors = sample.value.number
            } else {
                counts[sample.labels[0].1]?.commands = sample.value.number
            }
        }
        let before = exchange(&former, with: counts)
        let since = exchange(&slot, with: now)
        guard !before.isEmpty, now > since else { return [] }

        var added = (commands: 0.0, errors: 0.0)
        for (member, new) in counts {
            guard let old = before[member] else { continue }
            let hasRestarted = new.commands < old.commands || new.errors < old.errors
            added.commands += new.commands - (hasRestarted ? 0 : old.commands)
            added.errors += new.errors - (hasRestarted ? 0 : old.errors)
        }
        let minutes = Double((now - since) * LookPace.idleInterval) / 60_000
        return [
            Timeline.Reading("redisCommands", added.commands / minutes),
            Timeline.Reading("redisErrors", added.errors / minutes),
        ]
    }
}
