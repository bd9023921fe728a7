import Testing

@testable import MetricsAPI

struct LookPaceTests {
    @Test func aNodeLooksEveryFiveSecondsUnlessSomebodyHasAsked() {
        var pace = LookPace()
        let seconds = (0..<30 as Range<UInt64>).filter { second in
            let now = second * 1_000
            if second == 12 {
                #expect(!pace.isFresh(at: now))
                pace.noteInterest(at: now)
            }
            guard pace.isDue(at: now, wall: now) else { return false }
            pace.noteLook(at: now, wall: now)
            return true
        }
        #expect(seconds == [0, 5, 10] + Array(12...21) + [25])
    }
}
