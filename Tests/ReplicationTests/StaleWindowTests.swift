import Replication
import Testing

struct StaleWindowTests {
    @Test(arguments: [(2_500, false, false), (3_500, false, true), (60_000, true, false)])
    func onlyALongStallBesideOtherNodesOpensIt(idle: UInt64, isAlone: Bool, isOpen: Bool) {
        var window = StaleWindow()
        window.stalled(for: idle, at: 100_000, isAlone: isAlone, wasTrusted: true)
        #expect(window.isOpen(at: 100_050, isTrusted: true) == isOpen)
        #expect(window.isOpen(at: 100_500, isTrusted: false) == isOpen)
        #expect(!window.isOpen(at: 100_500, isTrusted: true))
    }

    @Test(arguments: [true, false]) func aShortStallNeitherReopensNorClosesIt(hasRecovered: Bool) {
        var window = StaleWindow()
        window.stalled(for: 10_000, at: 100_000, isAlone: false, wasTrusted: true)
        window.stalled(for: 600, at: 101_000, isAlone: false, wasTrusted: hasRecovered)
        #expect(window.isOpen(at: 101_000, isTrusted: false) == !hasRecovered)
    }
}
