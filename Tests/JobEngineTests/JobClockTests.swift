import JobEngine
import Testing

struct JobClockTests {
    private static let second: UInt64 = 1_000

    @Test func timeNeverGoesBackWhenTheClockIsSet() {
        var clock = JobClock(wall: 100 * Self.second, monotonic: 0, last: 0)
        #expect(clock.now(wall: 40 * Self.second, monotonic: Self.second) == 100_900)
        #expect(clock.now(wall: 40 * Self.second, monotonic: Self.second) == 100_900)
    }

    @Test func timeNearsTheWallClockByATenth() {
        var clock = JobClock(wall: 100 * Self.second, monotonic: 0, last: 0)
        #expect(clock.now(wall: 500 * Self.second, monotonic: 10 * Self.second) == 111_000)
        #expect(clock.now(wall: 111 * Self.second + 500, monotonic: 11 * Self.second) == 111_900)
        #expect(clock.now(wall: 113 * Self.second, monotonic: 12 * Self.second) == 113_000)
    }

    @Test func startTakesTheLaterOfWallClockAndLastEntry() {
        var clock = JobClock(wall: 100 * Self.second, monotonic: 7, last: 200_000)
        #expect(clock.now(wall: 100 * Self.second, monotonic: 7) == 200_000)
    }

    @Test func aThousandStepsOfOneMillisecondCorrectAHundred() {
        var clock = JobClock(wall: 0, monotonic: 0, last: 0)
        let times = (1...Self.second).map { clock.now(wall: 500 * Self.second, monotonic: $0) }
        #expect(times.last == 1_100)
    }
}
