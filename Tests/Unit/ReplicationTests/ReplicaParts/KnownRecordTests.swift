import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct KnownRecordTests {
    @Test func theHighestPrimaryEpochIsNeverBelowThatOfTheRecord() {
        var known = KnownRecord(at: 0)
        _ = known.adopt(PartSamples.record(5, PartSamples.a), at: 0)
        let areNew = [5, 9, 7].map { known.notePrimaryEpoch(PrimaryEpoch(rawValue: $0)) }
        _ = known.adopt(PartSamples.record(6, PartSamples.a), at: 0)
        #expect(areNew == [false, true, false] && known.highest == PrimaryEpoch(rawValue: 9))
    }

    @Test func eachChangeOfPrimaryIsANewTenureEvenWithinAMillisecond() {
        var known = KnownRecord(at: 10)
        let changes = [PartSamples.a, PartSamples.a, PartSamples.b].map {
            known.adopt(PartSamples.record(1, $0), at: 10)
        }
        #expect(changes == [true, false, true] && known.ruledSince == 12)
        #expect(known.routeToPrimary == .forward([PartSamples.b.node]))
    }

    @Test func eachPeerIsAnsweredTenTimesASecondAtMost() {
        var known = KnownRecord(at: 0)
        _ = known.adopt(PartSamples.record(1, PartSamples.a), at: 0)
        let asks: [(CopyID, MonotonicTime)] = [
            (PartSamples.a, 0), (PartSamples.a, 99), (PartSamples.b, 99), (PartSamples.a, 100),
        ]
        let areAnswered = asks.map { known.takeAnswer(for: $0.node, at: $1) != nil }
        #expect(areAnswered == [true, false, true, true])
    }
}
