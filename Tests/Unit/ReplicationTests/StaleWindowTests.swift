import Reactor
import Replication
import TestSupport
import Testing

struct StaleWindowTests {
    @Test(arguments: [(2_500, false, false), (3_500, false, true), (60_000, true, false)])
    func onlyALongStallBesideOtherNodesOpensIt(idle: Interval, isAlone: Bool, isOpen: Bool) {
        var window = StaleWindow()
        window.stalled(for: idle, at: 100_000, isAlone: isAlone)
        #expect(window.isStale(since: 100_500) == isOpen)
        window.trusted(at: 100_010)
        #expect(window.isStale(since: 100_050) == isOpen)
        #expect(!window.isStale(since: 100_500))
    }

    @Test(arguments: [true, false]) func aShortStallNeitherReopensNorClosesIt(hasRecovered: Bool) {
        var window = StaleWindow()
        window.stalled(for: 10_000, at: 100_000, isAlone: false)
        if hasRecovered { window.trusted(at: 100_200) }
        window.stalled(for: 600, at: 101_000, isAlone: false)
        #expect(window.isStale(since: 101_000) == !hasRecovered)
    }

    @Test func earlierInputStaysStaleThroughLaterStalls() {
        var window = StaleWindow()
        window.stalled(for: 10_000, at: 100_000, isAlone: false)
        window.trusted(at: 100_700)
        for now: MonotonicTime in [105_000, 110_000] {
            window.stalled(for: 600, at: now, isAlone: false)
            window.trusted(at: now + 10)
            #expect([80_000, 100_699, 100_700, now].map(window.isStale(since:)) == [true, true, false, false])
        }
        window.stalled(for: 4_000, at: 120_000, isAlone: false)
        window.trusted(at: 120_010)
        #expect([110_000, 120_099, 120_100].map(window.isStale(since:)) == [true, true, false])
    }
}
