import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct SavedReplicaStateTests {
    @Test func itsTimesNeverDecrease() {
        var state = SavedReplicaState(confirmedAt: 5, floor: 5)
        for time: UInt64 in [9, 7] {
            state.noteConfirmation(at: time)
            state.noteTombstonesForgotten(through: time)
        }
        #expect(state == SavedReplicaState(confirmedAt: 9, floor: 9))
    }

    @Test(arguments: [true, false]) func staleContentsStayOnlyIfThePrimaryMissesThem(isMissed: Bool) {
        var state = SavedReplicaState(confirmedAt: 0, floor: 0, mayBeStale: true)
        let record = PartSamples.record(1, PartSamples.b, missed: isMissed ? [PartSamples.a.node] : [])
        let drops = (0..<2).map { _ in state.judgeStaleContents(by: record, own: PartSamples.a) }
        #expect(drops == [!isMissed, false] && !state.mayBeStale)
    }

    @Test func aPrimarysOwnStaleContentsAreJudgedAgainWhileItsPrimaryEpochIsPartial() {
        var state = SavedReplicaState(confirmedAt: 0, floor: 0, mayBeStale: true)
        let partial = PartSamples.record(1, PartSamples.a, missed: [PartSamples.b.node])
        let drops = [partial, PartSamples.record(2, PartSamples.b)].map {
            state.judgeStaleContents(by: $0, own: PartSamples.a)
        }
        #expect(drops == [false, true])
    }
}
