import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct TurnWorkTests {
    private var turn = TurnWork(replicas: 4)

    @Test mutating func aReplicaIsFlushedOnceAndAgainOnlyForALaterWrite() {
        for localPartition in [2, 0, 2] { turn.noteWrite(at: localPartition) }
        let first = turn.takeWritten()
        turn.noteFlush(at: 2)
        for localPartition in [2, 0] { turn.noteWrite(at: localPartition) }
        let second = turn.takeWritten()
        #expect(first == [2, 0] && second == [2] && !turn.hasWrites)
    }

    @Test mutating func oneFlushIsScheduledAtATime() {
        var schedules = [turn.requestFlush(), turn.requestFlush()]
        turn.finishFlush()
        schedules.append(turn.requestFlush())
        #expect(schedules == [true, false, true])
    }
}
