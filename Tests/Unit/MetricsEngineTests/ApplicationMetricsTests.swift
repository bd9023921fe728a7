import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsEngine

struct ApplicationMetricsTests {
    private static func moment(_ milliseconds: UInt64) -> Moment {
        Moment(
            monotonic: MonotonicTime(milliseconds: milliseconds),
            wall: WallTime(milliseconds: 1_700_000_000_000 + milliseconds))
    }

    private static func request(
        _ route: String, isError: Bool = false, _ duration: UInt64 = 1_000
    ) -> ApplicationEvent {
        .request(route: route, isError: isError, duration: duration)
    }

    @Test func aNewerGaugeOfAnotherNodeIsKeptForTheClusterOnly() {
        let key = SeriesKey(.gauge, "stock")
        var (one, other) = (ApplicationMetrics(seriesMax: 3), ApplicationMetrics(seriesMax: 3))
        one.record(.gauge(key, 2), at: Self.moment(1_000))
        other.record(.gauge(key, 50), at: Self.moment(2_000))
        other.adoptMerged(one.sharedSeries, at: Self.moment(2_000))
        one.adoptMerged(other.sharedSeries, at: Self.moment(2_000))
        #expect(one.allSeries.map(\.value) == [2] && one.activity(at: Self.moment(3_000)).series.map(\.value) == [50])
        #expect(one.sharedSeries.map(\.time) == other.sharedSeries.map(\.time))
        #expect((one.sharedSeries + other.sharedSeries).map(\.value) == [50, 50])
        one.record(.gauge(key, 7), at: Self.moment(4_000))
        #expect(one.sharedSeries.map(\.value) == [7])
    }

    @Test(arguments: [UInt64](1...10)) func theLastMinuteIsWhatANaiveTwinCounts(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var metrics = ApplicationMetrics(seriesMax: 3)
        var events: [(second: UInt64, isError: Bool, duration: UInt64)] = []
        var now = UInt64.random(in: 0...100_000, using: &random)
        for _ in 0..<300 {
            // Now and then nothing happens for longer than the rings reach.
            now += UInt64.random(
                in: 0...(Int.random(in: 0..<50, using: &random) == 0 ? 5_000_000 : 400), using: &random)
            let (isError, duration) = (Bool.random(using: &random), UInt64.random(in: 0...9_999, using: &random))
            metrics.record(
                Self.request("/\(UInt8.random(in: 0...9, using: &random))", isError: isError, duration),
                at: Self.moment(now))
            events.append((now / 1_000, isError, duration))
            let later = now + UInt64.random(in: 0...90_000, using: &random)
            let recent = events.filter { $0.second + 60 > later / 1_000 }
            let expected = Tally(
                count: UInt64(recent.count), errors: UInt64(recent.count { $0.isError }),
                sum: Double(recent.reduce(0) { $0 + $1.duration }))
            #expect(metrics.figures(at: Self.moment(later)).requests == expected, "seed \(seed), time \(later)")
        }
        #expect(metrics.figures(at: Self.moment(now)).totals.requests.count == 300)
    }

    @Test func pastTheLimitSeriesAreCountedAsOneCalledOther() {
        var metrics = ApplicationMetrics(seriesMax: 2)
        for route in ["/a", "/b", "/c", "/d", "/a"] { metrics.record(Self.request(route), at: Self.moment(1_000)) }
        metrics.record(.counter(SeriesKey(.counter, "x"), by: 5), at: Self.moment(1_000))
        let counts = metrics.allSeries.map { "\($0.key.kind) \($0.key.name) \($0.total.count)" }
        #expect(counts == ["request /a 2", "request /b 1", "request other 2", "counter other 1"])
    }

    @Test func seriesThatRestedForAnHourMakeRoom() {
        var metrics = ApplicationMetrics(seriesMax: 1)
        metrics.record(Self.request("/old"), at: Self.moment(1_000))
        metrics.record(Self.request("/new"), at: Self.moment(3_700_000))
        #expect(metrics.allSeries.map(\.key.name) == ["/new"])
    }

    @Test func figuresOfNodesAddUpAndAreReadAsTheyWereWritten() throws {
        var random = SeededRandom(seed: 3)
        var nodes = [ApplicationMetrics](repeating: ApplicationMetrics(seriesMax: 100), count: 3)
        var whole = ApplicationMetrics(seriesMax: 100)
        for _ in 0..<3_000 {
            let event: ApplicationEvent =
                switch Int.random(in: 0..<5, using: &random) {
                case 0: Self.request("/", isError: Bool.random(using: &random), random.next() % 5_000_000)
                case 1: .query(duration: random.next() % 2_000_000)
                case 2: .user(hash: random.next())
                case 3: .operation(name: "s\(random.next() % 9)", isError: Bool.random(using: &random), duration: 5)
                default: .error(kind: "TypeError", message: "x", route: "/")
                }
            nodes[Int.random(in: 0..<3, using: &random)].record(event, at: Self.moment(5_000))
            whole.record(event, at: Self.moment(5_000))
        }
        var merged = ApplicationFigures()
        for node in nodes {
            let figures = node.figures(at: Self.moment(6_000))
            var writer = WireWriter()
            figures.write(to: &writer, withUsers: true)
            var reader = WireReader(writer.bytes.span)
            let read = try ApplicationFigures(reading: &reader)
            #expect(read == figures)
            merged += read
        }
        #expect(merged == whole.figures(at: Self.moment(6_000)))
    }

    @Test func ofAGaugeTheNewestValueOfAllNodesCounts() {
        let key = SeriesKey(.gauge, "depth")
        func figures(_ value: Double, _ time: WallTime) -> [SeriesFigures] {
            [SeriesFigures(key: key, total: Tally(count: 1), value: value, time: time)]
        }
        let merged = SeriesFigures.merged([figures(5, 2), figures(9, 1)])
        #expect(merged == [SeriesFigures(key: key, total: Tally(count: 2), value: 5, time: 2)])
    }
}

struct ErrorGroupsTests {
    private static func group(_ kind: String, at time: WallTime) -> ErrorGroup {
        ErrorGroup(kind: kind, route: "/", count: 1, first: time, last: time, example: "at \(time)")
    }

    @Test func errorsOfOneClassAndRouteAreOneGroup() {
        var groups = ErrorGroups()
        for (kind, time) in [("A", 5), ("B", 6), ("A", 7), ("A", 3)] as [(String, UInt64)] {
            groups.add(Self.group(kind, at: WallTime(milliseconds: time)))
        }
        #expect(groups.all.map(\.kind) == ["A", "B"])
        #expect(groups.all[0] == ErrorGroup(kind: "A", route: "/", count: 3, first: 3, last: 7, example: "at 7"))
    }

    @Test func theGroupSeenLongestAgoMakesRoom() {
        var groups = ErrorGroups()
        for time in 1...UInt64(ErrorGroups.groupsMax + 1) {
            groups.add(Self.group("\(time)", at: WallTime(milliseconds: time)))
        }
        groups.add(Self.group("too old", at: 1))
        #expect(groups.all.count == ErrorGroups.groupsMax)
        #expect(groups.all.last?.kind == "2")
    }
}
