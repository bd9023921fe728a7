import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct ReplicaReviewTests {
    private var review = ReplicaReview()

    init() {
        review.begin()
        review.finish(steadyIn: Reign(rawValue: 3), isBehind: false, dropsLeaveTombstones: false, nextAt: 100)
    }

    @Test(arguments: [(false, 99, false), (false, 100, true), (true, 99, true)] as [(Bool, MonotonicTime, Bool)])
    mutating func aStepNeedsAReviewAtItsDeadlineOrWhenTheCopyFallsBehind(
        isBehind: Bool, now: MonotonicTime, isDue: Bool
    ) {
        review.noteStep(isBehind: isBehind, at: now)
        #expect(review.isRequested == isDue && review.isCurrent(at: now) != isDue)
    }

    @Test mutating func aRequestDuringAReviewOutlastsIt() {
        review.begin()
        review.request()
        review.finish(steadyIn: nil, isBehind: false, dropsLeaveTombstones: true, nextAt: .never)
        #expect(!review.isCurrent(at: 0))
    }

    @Test mutating func onlyReviewsAndStallsRaiseTheRevision() {
        review.request()
        review.noteStep(isBehind: true, at: 500)
        review.noteStall()
        #expect(review.revision == 2)
    }
}
