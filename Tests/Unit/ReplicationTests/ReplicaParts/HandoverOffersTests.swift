import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct HandoverOffersTests {
    private func answers(
        _ fitness: HomeFitness, isLeaving: Bool = false, at times: [UInt64], _ offers: inout HandoverOffers
    ) -> [Bool] {
        times.map {
            offers.noteOffer(
                fitness, isFirstOwner: false, isPrimaryLeaving: isLeaving, at: MonotonicTime(milliseconds: $0),
                window: .seconds(3))
        }
    }

    @Test(arguments: [(HomeFitness.fit, 3), (.tight, 2), (.full, 2), (.unable, 1), (.cold, 0), (.logless, 0)])
    func theWorseOffASuccessorIsTheMoreOffersItNeeds(fitness: HomeFitness, accepted: Int) {
        var offers = HandoverOffers()
        #expect(answers(fitness, at: [0, 1_000, 2_000], &offers).count { $0 } == accepted)
    }

    @Test func slowOffersAndThoseOfAnotherPrimaryAreNoRepeats() {
        var offers = HandoverOffers()
        #expect(answers(.full, at: [0, 3_000], &offers) == [false, false])
        offers.notePrimaryChange()
        #expect(answers(.full, at: [3_001], &offers) == [false])
    }

    @Test func anUnfitSuccessorAcceptsTheSecondOfferOfOneDrain() {
        var offers = HandoverOffers()
        #expect(answers(.cold, isLeaving: true, at: [0], &offers) == [false])
        offers.notePrimaryStays()
        #expect(answers(.cold, isLeaving: true, at: [1, 2], &offers) == [false, true])
    }
}
