import JobEngine
import Reactor
import TestSupport
import Testing

struct JobClockTests {
    @Test func timeNeverGoesBackWhenTheClockIsSet() {
        var clock = JobClock(wall: 100_000, monotonic: 0, last: 0)
        #expect(clock.now(wall: 40_000, monotonic: 1_000) == 100_900)
        #expect(clock.now(wall: 40_000, monotonic: 1_000) == 100_900)
    }

    @Test func timeNearsTheWallClockByATenth() {
        var clock = JobClock(wall: 100_000, monotonic: 0, last: 0)
        #expect(clock.now(wall: 500_000, monotonic: 10_000) == 111_000)
        #expect(clock.now(wall: 111_500, monotonic: 11_000) == 111_900)
        #expect(clock.now(wall: 113_000, monotonic: 12_000) == 113_000)
    }

    @Test func startTakesTheLaterOfWallClockAndLastEntry() {
        var clock = JobClock(wall: 100_000, monotonic: 7, last: 200_000)
        #expect(clock.now(wall: 100_000, monotonic: 7) == 200_000)
    }

    @Test func aThousandStepsOfOneMillisecondCorrectAHundred() {
        var clock = JobClock(wall: 0, monotonic: 0, last: 0)
        let times = (1...1_000).map { clock.now(wall: 500_000, monotonic: $0) }
        #expect(times.last == 1_100)
    }
}
