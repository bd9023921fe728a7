import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsEngine

struct FailureRunTests {
    /// A word is an event, its node and its second: `e1@180` is an error at node 1. `d` is a declined card,
    /// `s` a success, `r` a restart and `-` nothing; `5`, `4` and `2` are requests with 500, 499 and 200.
    /// `P` is a POST that fails, `p` one that works, and `g` a GET that works.
    @Test(arguments: [
        ("e0@0 e1@180", false), ("e0@0 e1@180 e2@360", true), ("50@0 50@15 50@30", true),
        ("e0@0 e1@1 e2@2 e0@16 e1@17 e2@29", false), ("d0@0 d1@60 d2@120 d0@180", false),
        ("e0@0 d1@10 e1@20 d0@30 e2@40", true), ("50@0 41@10 51@20 52@40 40@41", true),
        ("50@0 51@20 52@40 21@41", false), ("e0@0 e0@20 e0@40 s1@40", false),
        ("e0@0 s1@10 e0@20 s1@30 e0@40", false), ("e0@0 s1@10 e0@20 s1@30 e0@40 r1@50", false),
        ("e0@0 e0@20 e0@40 -0@21639", true), ("e0@0 e0@20 e0@40 -0@21640", false), ("e0@0 e1@20 e2@266421", false),
        ("50@0 51@86400 52@172800", true), ("50@0 50@266400 50@532800", true), ("50@0 50@266401 50@532801", false),
        ("50@0 50@86400 50@172800 -0@439199", true), ("50@0 50@86400 50@172800 -0@439200", false),
        ("50@0 50@86400 50@172800 50@432000 50@518400 50@604800 50@691200 50@777600 -0@1036799", true),
        ("50@0 21@86400 r1@86410 50@172800 50@259200", false), ("50@0 20@43200 50@86400 20@100000 50@172800", false),
        ("50@0 50@20 50@40 r0@50", true), ("e0@0 e1@20 e2@40 r0@50 r1@60 r2@70", true),
        ("50@0 50@20 50@40 r0@50 21@60 r1@70", false), ("50@0 50@20 r0@30 51@40", false),
        ("50@0 50@30 50@86400 50@86430 -0@172000", true), ("50@0 50@300000 50@300020 50@300040", true),
        ("50@0 51@30 50@60 50@86400 51@86430 50@86460 51@86490 -0@172000", true),
        ("50@0 50@3600 50@7200 50@10800 50@14400 -0@36000", false),
        ("P0@0 g0@10 P1@20 g2@30 P2@40 g0@41", true), ("P0@0 P1@20 P2@40 p1@41", false),
        ("P0@0 P0@20 P0@40 g1@41 r0@50", true), ("50@0 50@20 50@40 g1@41", false),
    ])
    func threeFailuresApartWithoutASuccessAnywhereAreARun(story: String, isFailing: Bool) {
        var nodes = Array(repeating: ApplicationMetrics(seriesMax: 10), count: 3)
        var now = Moment(monotonic: 0, wall: 0)
        for word in story.split(separator: " ") {
            let node = word.dropFirst().first!.wholeNumberValue!
            let time = MonotonicTime(milliseconds: UInt64(word.dropFirst(3))! * 1_000)
            now = Moment(monotonic: time, wall: WallTime(milliseconds: 1_700_000_000_000 + time.milliseconds))
            if word.first == "r" { nodes[node] = ApplicationMetrics(seriesMax: 10) }
            for event in Self.events[word.first!] ?? [] { nodes[node].record(event, at: now) }
            let all = SeriesFigures.merged(nodes.map(\.sharedSeries))
            let isFiring = all.contains { $0.runs.isFailing(at: now.wall) }
            for index in nodes.indices where isFiring || nodes[index].dependsOnOthers(at: now) {
                nodes[index].adoptMerged(all, at: now)
            }
        }
        #expect(SeriesFigures.merged(nodes.map(\.sharedSeries)).map { $0.runs.isFailing(at: now.wall) } == [isFailing])
    }

    @Test(arguments: [([0], 2, true), ([0], 13, false), ([0, 24, 48], 121, true), ([0, 24, 48], 123, false)])
    func aFullTableKeepsASeriesThatIsFailingOrHasFailedLately(hours: [UInt64], now: UInt64, isKept: Bool) {
        var store = ApplicationMetrics(seriesMax: 1)
        for hour in hours { store.record(Self.events["5"]![0], at: Self.moment(hour: hour)) }
        store.record(Self.events["s"]![0], at: Self.moment(hour: now))
        let expected = isKept ? [SeriesKey(.request, "/"), .other(.operation)] : [SeriesKey(.operation, "pay")]
        #expect(store.sharedSeries.map(\.key) == expected)
    }

    @Test func aFullTableCopiesNoRun() {
        var (failing, full) = (ApplicationMetrics(seriesMax: 1), ApplicationMetrics(seriesMax: 0))
        for hour in 0..<3 as Range<UInt64> { failing.record(Self.events["5"]![0], at: Self.moment(hour: hour)) }
        full.adoptMerged(failing.sharedSeries, at: Self.moment(hour: 2))
        #expect(full.sharedSeries.isEmpty)
    }

    private static func moment(hour: UInt64) -> Moment {
        Moment(
            monotonic: MonotonicTime(milliseconds: hour * 3_600_000), wall: WallTime(milliseconds: 1 + hour * 3_600_000)
        )
    }

    @Test func anErrorCreatesNoOperationAndOtherHasNoRun() {
        var store = ApplicationMetrics(seriesMax: 0)
        for time in [1, 20_000, 40_000] as [UInt64] {
            for event in [Self.error] + Self.events["5"]! {
                store.record(
                    event, at: Moment(monotonic: MonotonicTime(milliseconds: time), wall: WallTime(milliseconds: time)))
            }
        }
        #expect(store.sharedSeries.map(\.key) == [.other(.request)] && store.sharedSeries[0].runs == FailureRuns())
    }

    private static let error = ApplicationEvent.error(kind: "Error", message: "bad key", route: "pay")
    private static let events: [Character: [ApplicationEvent]] = [
        "e": [.operation(name: "pay", isError: true, duration: 1), error],
        "d": [.operation(name: "pay", isError: true, duration: 1)],
        "s": [.operation(name: "pay", isError: false, duration: 1)],
        "P": [.request(route: "/", isError: true, duration: 1, method: .post)],
        "p": [.request(route: "/", isError: false, duration: 1, method: .post)],
        "g": [.request(route: "/", isError: false, duration: 1, method: .get)],
        "5": [.request(route: "/", isError: true, duration: 1)],
        "4": [.request(route: "/", isError: false, duration: 1, isNeutral: true)],
        "2": [.request(route: "/", isError: false, duration: 1)],
    ]
}
