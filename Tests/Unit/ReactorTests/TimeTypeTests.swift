import Reactor
import TestSupport
import Testing

struct TimeTypeTests {
    @Test func arithmeticStopsAtBothEnds() {
        let time = MonotonicTime(milliseconds: 5)
        #expect(time - .seconds(1) == .zero)
        #expect(time + .max == .never)
        #expect(MonotonicTime.never + .seconds(1) == .never)
        #expect(Interval.seconds(1) - .minutes(1) == .zero)
        #expect(Interval.days(.max / 2) == .max)
    }

    @Test func noTimeHasPassedSinceALaterStart() {
        #expect(WallTime(milliseconds: 7).since(2) == 5)
        #expect(WallTime(milliseconds: 2).since(7) == .zero)
    }

    @Test(arguments: [[199, 100, 200, 200], [200, 200, 200, 300], [201, 200, 300, 300]] as [[MonotonicTime]])
    func onlyNextLeavesAPointOfTheGrid(times: [MonotonicTime]) {
        let time = times[0]
        #expect([time, time.rounded(downTo: 100), time.rounded(upTo: 100), time.next(onGrid: 100)] == times)
    }

    @Test func durationsRoundUpAndAreNeverNegative() {
        #expect(Interval(Duration.microseconds(1_001)) == 2)
        #expect(Interval(Duration.seconds(-1)) == .zero)
    }

    @Test func textsAreThoseOfLogsAndOfTheAPI() {
        #expect("\(Interval.seconds(30))" == "30000")
        #expect(Interval.seconds(30).text == "30s")
        #expect(Timestamp(WallTime.never).milliseconds == Timestamp.range.upperBound)
    }
}
