import Reactor
import Testing

@testable import MetricsAPI

struct MetricsPollScheduleTests {
    @Test func aNodeLooksEveryFiveSecondsUnlessSomebodyHasAsked() {
        var pace = MetricsPollSchedule()
        let seconds = (0..<30 as Range<UInt64>).filter { second in
            let now = MonotonicTime(milliseconds: second * 1_000)
            if second == 12 {
                #expect(!pace.isFresh(at: now))
                pace.noteInterest(at: now)
            }
            guard pace.isDue(at: now, wall: WallTime(milliseconds: now.milliseconds)) else { return false }
            pace.notePoll(at: now, wall: WallTime(milliseconds: now.milliseconds))
            return true
        }
        #expect(seconds == [0, 5, 10] + Array(12...21) + [25])
    }
}
