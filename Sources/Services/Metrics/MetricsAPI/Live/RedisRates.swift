import MetricsEngine
import Reactor
import Web

/// Turns the members' counts of Redis commands and errors into the timeline's rates per minute. A pure core.
struct RedisRates {
    private static let lines = ["redisCommands", "redisErrors"]

    private var rates = CounterRates(width: lines.count, drop: .restart)

    /// `members`: those that have answered.
    mutating func readings(of samples: [MetricFamily.Sample], members: [String], at wall: WallTime) -> [Timeline
        .Reading]
    {
        var counts = Dictionary(members.map { ($0, [0.0, 0.0]) }) { $1 }
        for sample in samples where sample.labels.count == 2 {
            counts[sample.labels[0].1]?[sample.labels[1].1 == "errors" ? 1 : 0] = sample.value.number
        }
        return zip(Self.lines, rates.advance(to: counts, at: wall) ?? []).map { Timeline.Reading($0, $1) }
    }
}
