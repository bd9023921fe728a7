import Cluster
import Raft
import Testing

@testable import JobEngine

/// The simulator covers crashes. These are the decisions that it cannot tell from bad luck.
struct RedoCoreTests {
    private var core: RedoCore
    private var lastWrite: UInt64 = 0

    private static let change = JobEntry(.cancel(JobID(rawValue: 1))).bytes

    init() {
        var limits = RedoLimits()
        (limits.redoLogBytes, limits.batchBytesMax, limits.busyWrites, limits.idleTicks) = (5 * 4_096, 3_000, 2, 5)
        core = RedoCore(limits, seed: 0)
        core.noteCommit(through: nil, allowsRedoLog: true)
    }

    private mutating func write(_ bytes: [UInt8] = change) {
        lastWrite += 1
        var write = RaftWrite(number: lastWrite, committed: .zero)
        write.entries = [RaftEntry(index: LogIndex(rawValue: lastWrite), term: .zero, .command(bytes))]
        core.addTasks([.write(write)], isAwaited: false)
    }

    private mutating func orders() -> [String] {
        core.takeOrders().map {
            switch $0 {
            case .tasks(_, let commits): commits ? "commit" : "stage"
            case .checkpoint(let checkpoint): "checkpoint \(checkpoint.generation)"
            case .removeCheckpoint: "remove checkpoint"
            }
        }
    }

    private mutating func offset() -> Int? { core.nextBatch()?.offset }

    private mutating func draftTask() -> RedoCore.DraftTask? { core.takeDraftTask() }

    private mutating func beBusy() -> RedoCore.DraftTask? {
        for _ in 0..<2 { write() }
        return draftTask()
    }

    private mutating func arm(as generation: UInt64 = 1) {
        #expect(beBusy() == .make)
        core.handleDraftResult(isMade: true)
        #expect(orders().last == "checkpoint \(generation)")
        core.noteCommit(through: lastWrite, allowsRedoLog: true)
        core.handleCheckpoint(generation, isStored: true)
    }

    private mutating func tick(_ count: Int) {
        for _ in 0..<count { core.addTasks([.tidy(time: nil)], isAwaited: false) }
    }

    @Test mutating func electionsAndIdleWorkersArmNoRedoLog() {
        for _ in 0..<5 {
            for bytes in [
                JobEntry.upgradeMachine(to: .automation), JobEntry(.lease(LeaseRequest(queues: ["q"]))).bytes,
            ] {
                write(bytes)
            }
        }
        #expect(Set(orders()) == ["commit"])
        #expect(draftTask() == nil)
    }

    @Test mutating func theCheckpointNamesTheLastWriteAtTheEndOfTheDraft() {
        #expect([beBusy(), beBusy()] == [.make, nil])
        #expect(Set(orders()) == ["commit"])
        core.handleDraftResult(isMade: true)
        let checkpoints = core.takeOrders().map {
            if case .checkpoint(let checkpoint) = $0 { checkpoint.write } else { 0 as UInt64 }
        }
        #expect(checkpoints == [4])
    }

    @Test mutating func aDraftWaitsWhileTheFileIsFrozenAndGoesWhenItIsIdle() {
        _ = beBusy()
        core.isFrozen = true
        tick(1)
        _ = beBusy()
        core.handleDraftResult(isMade: true)
        tick(5)
        #expect(Set(orders()) == ["commit"])
        #expect(draftTask() == .remove)
    }

    @Test mutating func aFailedDraftBacksOff() {
        _ = beBusy()
        core.handleDraftResult(isMade: false)
        tick(59)
        #expect(beBusy() != .make)
        tick(1)
        arm()
    }

    @Test mutating func noDraftIsMadeWhileTheLastOneAwaitsItsRenaming() {
        _ = beBusy()
        core.handleDraftResult(isMade: true)
        core.dropRedoLog(resting: 0)
        #expect(beBusy() == nil)
        core.handleCheckpoint(1, isStored: true)
        arm(as: 2)
    }

    @Test mutating func anIdleRedoLogIsDroppedAndTheNextHasANewGeneration() {
        arm()
        tick(5)
        #expect(orders().suffix(2) == ["commit", "remove checkpoint"])
        tick(1)
        arm(as: 2)
    }

    @Test mutating func aHungBatchGivesWayToCommitsAndKeepsTheNextRedoLogAway() {
        arm()
        write()
        #expect(offset() == 4_096)
        tick(3)
        #expect(orders().last == "remove checkpoint")
        let isTold = core.takeHangReport()
        tick(100)
        let isToldAgain = core.takeHangReport()
        #expect(isTold && !isToldAgain)
        for _ in 0..<3 { write() }
        #expect(Set(orders()) == ["commit"])
        #expect(draftTask() == nil)
    }

    @Test mutating func aFullRedoLogWaitsForACommitAndThenWraps() {
        arm()
        for block in 1...4 {
            write()
            #expect(offset() == block * 4_096)
            core.batchEnded(isSynced: true)
        }
        write()
        #expect(offset() == nil)
        core.noteCommit(through: lastWrite - 1, allowsRedoLog: true)
        write()
        #expect(offset() == nil, "the write before it is in neither place")
        core.noteCommit(through: lastWrite - 1, allowsRedoLog: true)
        #expect(offset() == 4_096)
    }

    @Test mutating func aReadWaitsForTheSyncOfWhatItHasSeen() {
        arm()
        write()
        _ = offset()
        core.stage(JobResults(write: lastWrite, awaitsCommit: true))
        core.stage(JobResults(reads: [(1, nil)]))
        let early = core.nextResults()
        core.batchEnded(isSynced: true)
        let reads = [core.nextResults(), core.nextResults()].map { $0?.reads.count }
        #expect(early == nil && reads == [0, 1])
    }
}
