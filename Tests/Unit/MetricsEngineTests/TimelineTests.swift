import MetricsEngine
import Reactor
import TestSupport
import Testing

struct TimelineTests {
    /// The start of a minute.
    private static let start: WallTime = 1_699_999_980_000

    private static func values(_ timeline: Timeline, _ line: String, at time: WallTime) -> [Double?] {
        timeline.lastHour(at: time).lines.first { $0.name == line }?.values ?? []
    }

    @Test func tenSecondsBecomeOneValueAndGapsStayGaps() {
        var timeline = Timeline()
        for (second, value) in [(0, 10.0), (4, 20), (9, 60), (10, 5), (30, 7)] {
            _ = timeline.record([.init("requests", value)], at: Self.start + .seconds(UInt64(second)))
        }
        #expect(Self.values(timeline, "requests", at: Self.start + 39_999).suffix(5) == [nil, 30, 5, nil, 7])
    }

    @Test func ofABreakerTheWorstStateCounts() {
        var timeline = Timeline()
        for value in [0.0, 2, 1] { _ = timeline.record([.init("breaker:stripe", value, .highest)], at: Self.start) }
        #expect(Self.values(timeline, "breaker:stripe", at: Self.start).last == 2)
    }

    @Test func aMinuteIsHandedOverOnceWhenItHasEnded() {
        var timeline = Timeline()
        var minutes: [Timeline.Minute] = []
        for second in 0..<125 {
            let readings: [Timeline.Reading] = [.init("a", Double(second / 60)), .init("b", Double(second), .highest)]
            if let minute = timeline.record(readings, at: Self.start + .seconds(UInt64(second))) {
                minutes.append(minute)
            }
        }
        let first = Self.start.milliseconds / 60_000
        #expect(
            minutes == [
                Timeline.Minute(number: first, values: [.init(line: "a", value: 0), .init(line: "b", value: 59)]),
                Timeline.Minute(number: first + 1, values: [.init(line: "a", value: 1), .init(line: "b", value: 119)]),
            ])
    }

    @Test func savedMinutesAreRestoredAfterARestart() {
        let now = Self.start + 3_600_000
        let minutes = [0, 30, 59].map { age in
            Timeline.Minute(
                number: now.milliseconds / 60_000 - age, values: [.init(line: "requests", value: Double(age))])
        }
        var timeline = Timeline()
        timeline.restore(
            minutes + [Timeline.Minute(number: 1, values: [.init(line: "old", value: 1)])], at: now + 50_000)
        _ = timeline.record([.init("requests", 8)], at: now + 60_000)
        let values = Self.values(timeline, "requests", at: now + 60_000)
        // The oldest ten seconds are more than an hour ago by now.
        #expect(
            values.compactMap(\.self) == Array(repeating: 59, count: 5) + Array(repeating: 30, count: 6)
                + Array(repeating: 0, count: 6) + [8])
        #expect(timeline.lastHour(at: now).lines.map(\.name) == ["requests"])
    }

    @Test func linesAreBoundedAndThoseUnusedForAnHourMakeRoom() {
        var timeline = Timeline()
        let readings = (0...Timeline.linesMax).map { Timeline.Reading("line \($0)", 1) }
        _ = timeline.record(readings, at: Self.start)
        #expect(timeline.lastHour(at: Self.start).lines.count == Timeline.linesMax)
        _ = timeline.record([.init("new", 1)], at: Self.start + 3_590_000)
        #expect(timeline.lastHour(at: Self.start).lines.count == Timeline.linesMax)
        _ = timeline.record([.init("new", 1)], at: Self.start + 3_600_000)
        #expect(timeline.lastHour(at: Self.start).lines.map(\.name) == ["new"])
    }

    @Test func aClockThatGoesBackChangesNothing() {
        var timeline = Timeline()
        _ = timeline.record([.init("a", 1)], at: Self.start + 60_000)
        _ = timeline.record([.init("a", 9)], at: Self.start)
        #expect(Self.values(timeline, "a", at: Self.start + 60_000).compactMap(\.self) == [1])
    }
}
