import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct ReplicaSummariesTests {
    @Test func aLoopIsSoloOnlyWhileAllItsReplicasAre() {
        var summaries = ReplicaSummaries(count: 2)
        let areAllSolo = [(0, true), (0, true), (1, true), (0, false)].map { localPartition, isSolo in
            _ = summaries.noteReconcile(ReplicaSummaries.Summary(isSolo: isSolo), at: localPartition)
            return summaries.areAllSolo
        }
        #expect(areAllSolo == [false, false, true, false] && summaries[1].isSolo)
    }
}
