import MetricsEngine
import Reactor
import TestSupport
import Testing
import Web

@testable import MetricsAPI

final class JobRatesTests {
    private var rates = JobRates.totals
    private var wall: WallTime = 1_000_000

    /// Returns the jobs that the plot shows for this step of five seconds.
    private func poll(_ totals: [String: Int], isComplete: Bool = true, after time: Interval = 5_000) -> Double? {
        var family = MetricFamily(MetricName.jobsEnqueued, .counter, "")
        for (queue, total) in totals { family.add(total, ("queue", queue)) }
        wall += time
        return rates.readings(of: [family], hasAllQueues: isComplete, at: wall).first.map { ($0.value / 12).rounded() }
    }

    @Test func aLateAnswerLosesNoJobs() {
        #expect(poll(["a": 100, "b": 50]) == nil)
        #expect(poll(["a": 110], isComplete: false) == 10)
        #expect(poll(["a": 110, "b": 350]) == 300)
    }

    @Test func aDeletedQueueHidesNoOtherJobsAndANewOneCountsFromZero() {
        _ = poll(["a": 100, "b": 5_000])
        #expect(poll(["a": 110]) == 10)
        #expect(poll(["a": 110, "b": 3, "c": 7]) == 7)
        #expect(poll(["a": 110, "b": 5, "c": 7]) == 2)
    }

    @Test func aPartitionThatReturnsAfterAMinuteCausesAGapAndNoJump() {
        _ = poll(["a": 100, "b": 5_000])
        #expect(poll(["a": 100], isComplete: false, after: 65_000) == nil)
        #expect(poll(["a": 100, "b": 5_010]) == nil)
        #expect(poll(["a": 101, "b": 5_011]) == 2)
    }

    @Test func queuesThatMoveInAndOutOfOthersCauseNoJump() {
        _ = poll(["a": 100, "b": 5_000])
        #expect(poll(["a": 100, "(others)": 5_000]) == 0)
        #expect(poll(["b": 5_000, "(others)": 104]) == 4)
        #expect(poll(["(others)": 50], isComplete: false) == 0)
        #expect(poll(["b": 5_001, "(others)": 104]) == 1)

        // The member that reports `(others)` is late, and nothing may count twice.
        #expect(poll(["b": 5_002], isComplete: false) == 0)
        #expect(poll(["b": 5_003], isComplete: false) == 0)
        #expect(poll(["b": 5_003, "(others)": 104]) == 2)
    }
}
