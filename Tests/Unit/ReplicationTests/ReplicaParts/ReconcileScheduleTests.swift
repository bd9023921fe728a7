import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct ReconcileScheduleTests {
    private var schedule = ReconcileSchedule()

    init() {
        schedule.begin()
        schedule.finish(steadyIn: PrimaryEpoch(rawValue: 3), isBehind: false, dropsLeaveTombstones: false, nextAt: 100)
    }

    @Test(arguments: [(false, 99, false), (false, 100, true), (true, 99, true)] as [(Bool, MonotonicTime, Bool)])
    mutating func aStepReconcilesAtItsDeadlineOrWhenTheCopyFallsBehind(
        isBehind: Bool, now: MonotonicTime, isDue: Bool
    ) {
        schedule.noteStep(isBehind: isBehind, at: now)
        #expect(schedule.isRequested == isDue && schedule.isCurrent(at: now) != isDue)
    }

    @Test mutating func aRequestDuringAReconciliationOutlastsIt() {
        schedule.begin()
        schedule.request()
        schedule.finish(steadyIn: nil, isBehind: false, dropsLeaveTombstones: true, nextAt: .never)
        #expect(!schedule.isCurrent(at: 0))
    }

    @Test mutating func onlyReconciliationsAndStallsRaiseTheRevision() {
        schedule.request()
        schedule.noteStep(isBehind: true, at: 500)
        schedule.noteStall()
        #expect(schedule.revision == 2)
    }
}
