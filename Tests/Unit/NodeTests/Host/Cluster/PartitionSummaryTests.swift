import TestSupport
import Testing

@testable import Host

@Suite struct PartitionSummaryTests {
    /// A primary may drop the node from a partition's copies just as it departs, and it never hears the dismissal.
    @Test func noPartitionNeedsANodeThatHasDeparted() {
        var summary = PartitionSummary(isLeaving: true)
        summary.note(needing: 2)
        #expect(summary.needing == 2)
        summary.hasDeparted = true
        summary.note(needing: 2)
        #expect(summary.needing == 0)
    }

    @Test func aNodeIsFilledOnceItHoldsAllThatIsItsOwn() {
        var gate = FillingGate(now: 0)
        #expect(gate.recordProgress(lacking: 600, now: 100) == .closed && !gate.isOpen)
        #expect(gate.recordProgress(lacking: 1, now: 200) == .closed)
        #expect(gate.recordProgress(lacking: 0, now: 300) == .opens && gate.isOpen)
    }

    @Test func aNodeThatGetsNothingMoreIsNotWaitedForForEver() {
        var gate = FillingGate(now: 0)
        #expect(gate.recordProgress(lacking: 10, now: 1_000) == .closed)
        #expect(gate.recordProgress(lacking: 3, now: 29_000) == .closed)
        #expect(gate.recordProgress(lacking: 3, now: 58_999) == .closed)
        #expect(gate.recordProgress(lacking: 3, now: 59_000) == .givesUp(lacking: 3) && gate.isOpen)
    }

    @Test func aMigrationIsToldOnceASecondAtMost() {
        var progress = MigrationProgress()
        #expect(progress.recordProgress(moving: 0, now: 0) == nil)
        #expect(progress.recordProgress(moving: 300, now: 100) == .init(stage: .begun, left: 300))
        #expect(progress.recordProgress(moving: 250, now: 1_099) == nil)
        #expect(progress.recordProgress(moving: 200, now: 1_100) == .init(stage: .moving, left: 200))
        #expect(progress.recordProgress(moving: 200, now: 5_000) == nil)
        #expect(progress.recordProgress(moving: 0, now: 5_001) == .init(stage: .over, left: 0))
        #expect(progress.recordProgress(moving: 0, now: 9_000) == nil)
    }
}
