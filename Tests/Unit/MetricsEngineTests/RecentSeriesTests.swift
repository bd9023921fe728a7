import Cluster
import MetricsEngine
import Reactor
import Testing

struct RecentSeriesTests {
    private static func moment(_ seconds: UInt64) -> Moment {
        Moment(
            monotonic: MonotonicTime(milliseconds: 5_000_000 + seconds * 1_000),
            wall: WallTime(milliseconds: 1_700_000_000_000 + seconds * 1_000))
    }

    private static func activity(_ events: [ApplicationEvent], at: UInt64 = 0, readAt: UInt64 = 10) -> RecentActivity {
        var metrics = ApplicationMetrics(seriesMax: 10)
        for event in events { metrics.record(event, at: moment(at)) }
        return metrics.activity(at: moment(readAt))
    }

    private static func requests(_ count: Int, _ duration: UInt64, isError: Bool = false) -> [ApplicationEvent] {
        Array(repeating: .request(route: "/cart", isError: isError, duration: duration), count: count)
    }

    @Test func percentilesComeFromTheRequestsOfAllNodes() throws {
        var activity = Self.activity(Self.requests(90, 10_000))
        activity += Self.activity(Self.requests(10, 2_000_000, isError: true))
        let route = try #require(activity.series.first)
        let durations = try #require(route.durations)
        #expect(activity.series.count == 1 && route.minute.count == 100 && route.minute.errors == 10)
        #expect(abs(durations.percentile(0.5) / 10_000 - 1) <= 0.016)
        #expect(abs(durations.percentile(0.95) / 2_000_000 - 1) <= 0.016)
    }

    @Test func aQuietRouteHasNoPercentilesAndIsListedForAnHour() throws {
        let route = try #require(Self.activity(Self.requests(3, 500), readAt: 65).series.first)
        #expect(route.minute.count == 0 && route.durations == nil && route.hour.count == 3)
        #expect(Self.activity(Self.requests(3, 500), readAt: 3_610).series.isEmpty)
    }

    @Test(arguments: [false, true])
    func aGaugeKeepsItsNewestValueHoweverOld(isNewerFirst: Bool) {
        let key = SeriesKey(.gauge, "carts")
        let older = Self.activity([.gauge(key, 7)], at: 0, readAt: 9_000)
        let newer = Self.activity([.gauge(key, -2)], at: 5, readAt: 9_000)
        var activity = isNewerFirst ? newer : older
        activity += isNewerFirst ? older : newer
        #expect(activity.series.map(\.value) == [-2])
    }

    @Test func itIsReadAsItWasWrittenAndNotAtAllIfCutShort() throws {
        let key = SeriesKey(.counter, "orders", labels: [.init(name: "plan", value: "pró")])
        let activity = Self.activity(Self.requests(2, 700) + [.query(duration: 3_000_000), .counter(key, by: 2.5)])
        var writer = WireWriter()
        activity.write(to: &writer)
        func read(_ bytes: [UInt8]) -> RecentActivity? {
            var reader = WireReader(bytes.span)
            return try? RecentActivity(reading: &reader)
        }
        #expect(read(writer.bytes) == activity)
        #expect(activity.queries.minute.errors == 1 && activity.series.count == 2)
        for length in 0..<writer.bytes.count { #expect(read(Array(writer.bytes.prefix(length))) == nil) }
    }
}
