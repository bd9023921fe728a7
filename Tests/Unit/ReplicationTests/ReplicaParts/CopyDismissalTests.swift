import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct CopyDismissalTests {
    @Test func aReportWaitsUnlessItIsOutdated() {
        var dismissal = CopyDismissal()
        dismissal.noteReport(nextAt: 100)
        #expect(!dismissal.isReportDue(at: 99) && dismissal.isReportDue(at: 100))
        dismissal.noteReportOutdated(at: 50)
        #expect(dismissal.isReportDue(at: 50))
    }

    @Test func aReleasedCopyIsNotReportedUntilItsNodeIsPrimary() {
        var dismissal = CopyDismissal()
        dismissal.noteOutOfMemory()
        dismissal.noteDismissalWhileStopping()
        #expect(dismissal.isRequested && !dismissal.isReportDue(at: 1))
        dismissal.notePrimaryEpochBegun()
        #expect(!dismissal.isRequested && dismissal.isReportDue(at: 1))
    }
}
