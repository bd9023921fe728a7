import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct WakeScheduleTests {
    private var schedule = WakeSchedule(replicas: 2)

    @Test mutating func theTimerOnlyMovesEarlierUntilItFires() {
        schedule.noteDeadline(50, of: 1)
        var moves = [100, 70, 40].map { schedule.moveTimer(orFor: $0) }
        schedule.noteTimerFired()
        moves.append(schedule.moveTimer(orFor: 100))
        #expect(moves == [50, nil, 40, 50])
    }

    @Test mutating func aTickTakesTheDueReplicasAndSetsNoTimer() {
        schedule.noteDeadline(50, of: 1)
        schedule.noteDeadline(60, of: 0)
        schedule.beginTick()
        let due = (0..<2).map { _ in schedule.popDue(at: 55) }
        let during = schedule.moveTimer(orFor: 100)
        schedule.finishTick()
        let after = schedule.moveTimer(orFor: 100)
        #expect(due == [1, nil] && during == nil && after == 60)
    }
}
