import JobEngine
import Reactor
import TestSupport
import Testing
import Web

@testable import JobsAPI

struct JobTimesTests {
    private var times = JobTimes()
    private let start = MonotonicTime.zero + .minutes(10)

    private func page(at now: MonotonicTime) -> String {
        var page = PrometheusText()
        for family in times.families(at: now) { page.write(family) }
        return page.text
    }

    @Test mutating func thePageHasBucketsASumAndACountAndForgetsOnlyTheQuantiles() {
        for time: Interval in [3, 3_000, .days(2)] {
            times.add(TimeSample(.run, time, queue: "q", type: "t"), at: start)
        }
        let lines = [
            #"_bucket{queue="q",type="t",le="0.005"} 1"#, #"_bucket{queue="q",type="t",le="5.0"} 2"#,
            #"_bucket{queue="q",type="t",le="+Inf"} 3"#, #"_count{queue="q",type="t"} 3"#,
            #"_sum{queue="q",type="t"} 172803.003"#,
        ]
        for line in lines { #expect(page(at: start + .minutes(6)).contains("tribe_job_run_seconds" + line + "\n")) }
        #expect(page(at: start).contains(#"tribe_job_recent_run_seconds{queue="q",percentile="50"} 3.0"#))
        #expect(!page(at: start + .minutes(6)).contains("percentile="))
    }

    @Test mutating func runTimesAreThoseOfTheLatestRunsOfEachType() throws {
        times.add(TimeSample(.run, .days(1), queue: "q", type: "t"), at: start)
        for milliseconds in 1...UInt64(JobTimes.runsKeptMax) {
            times.add(TimeSample(.run, Interval(milliseconds: milliseconds), queue: "q", type: "t"), at: start)
            times.add(TimeSample(.wait, .days(1), queue: "q", type: "t"), at: start)
        }
        let found = try #require(times.runTimes(in: "q").first)
        #expect(found.count == 1_000 && found.median == 500 && found.p95 == 950 && found.longest == 1_000)
        #expect(times.runTimes(in: "other").isEmpty)
    }

    @Test(arguments: [0, 7, 31, 32, 100, 2_999, 86_400_000] as [UInt64]) func aQuantileIsExactToAFewPercent(
        time: UInt64
    ) {
        var recent = RecentTimes()
        recent.add(time, at: start)
        let found = RecentTimes.quantiles([0.5], of: [recent], at: start)[0].1
        #expect(abs(Double(found) - Double(time)) <= Double(time) / 32)
    }

    @Test mutating func pairsBeyondTheLimitAreOtherUntilIdleOnesMakeRoom() {
        for number in 0...JobTimes.pairsMax + 5 {
            times.add(TimeSample(.run, 5, queue: "q", type: "\(number)"), at: start)
        }
        #expect(times.runTimes(in: "q").count == JobTimes.pairsMax)
        #expect(page(at: start).contains(#"tribe_job_run_seconds_count{queue="other",type="other"} 6"#))

        times.makeRoom(at: start + .days(2))
        times.add(TimeSample(.run, 5, queue: "q", type: "new"), at: start + .days(2))
        #expect(times.runTimes(in: "q").map(\.type) == ["new"])
    }
}
