import Cluster
import JobEngine
import Reactor
import TestSupport
import Testing

private let a = NodeID("a")!
private let b = NodeID("b")!
private let outage = JobOutage(unreachable: [b])
private let first = JobPartitionID(rawValue: 0)
private let second = JobPartitionID(rawValue: 1)

/// Requests about jobs on their way to the leaders of two partitions, `a` and `b`.
struct JobRequestTableTests {
    private func table(_ route: JobRoute = .leader(b)) -> JobRequestTable {
        var table = JobRequestTable()
        _ = table.changed([.leader(a), route])
        return table
    }

    @Test func aRequestGoesToTheLeaderOfItsPartitionAndIsAnsweredOnce() {
        var table = table()
        #expect(table.begin(1, first, bytes: 10, deadline: 100, at: 0) == [.send(1, to: a)])
        #expect(table.begin(2, second, bytes: 10, deadline: 100, at: 0) == [.send(2, to: b)])
        #expect(table.acceptAnswer(1, by: a) == true)
        #expect(table.acceptAnswer(1, by: a) == false, "the answer has come twice")
        #expect(table.tick(at: 99).isEmpty)
    }

    @Test func beforeJobsHaveBegunRequestsWait() {
        var table = JobRequestTable()
        #expect(table.begin(1, second, bytes: 10, deadline: 100, at: 0).isEmpty)
        #expect(table.begin(2, second, bytes: 10, deadline: 50, at: 0).isEmpty)
        #expect(table.tick(at: 50) == [.end(2, .late(mayStand: false))])
        #expect(table.changed([.awaited, .leader(b)]) == [.send(1, to: b)])
    }

    @Test func requestsAreResentAfterALinkBreaks() {
        var table = table()
        _ = table.begin(1, second, bytes: 10, deadline: 1_000, at: 0)
        table.handleLinkLost(b, at: 10)
        #expect(table.tick(at: 10 + JobRequestTable.retryTime) == [.send(1, to: b)])
        #expect(table.acceptAnswer(1, by: b) == true)
    }

    @Test func duringAnElectionRequestsWaitAndWithoutAMajorityTheyEnd() {
        var table = table()
        _ = table.begin(1, second, bytes: 10, deadline: 1_000, at: 0)
        #expect(table.changed([.leader(a), .awaited]).isEmpty)
        #expect(table.begin(2, second, bytes: 10, deadline: 1_000, at: 5).isEmpty)
        #expect(
            table.changed([.leader(a), .blocked(outage)]) == [
                .end(1, .unavailable(outage, mayStand: true)), .end(2, .unavailable(outage, mayStand: false)),
            ])
    }

    /// Else workers idle for ever after their leader's return.
    @Test func aPatientRequestOutlivesItsLeadersDeath() {
        var table = table()
        _ = table.begin(1, second, bytes: 10, deadline: 30_000, isPatient: true, at: 0)
        table.handleLinkLost(b, at: 10)
        #expect(table.changed([.leader(a), .blocked(outage)]).isEmpty)
        #expect(table.tick(at: 5_000).isEmpty)
        #expect(table.changed([.leader(a), .leader(b)]) == [.send(1, to: b)])
        #expect(
            table.tick(at: 30_000) == [.recall(1, from: b), .end(1, .late(mayStand: true))],
            "the leader is told that nobody waits any more")
    }

    @Test func aRequestThatDidNotLeaveIsTriedAgainAndDoesNotStand() {
        var table = table()
        _ = table.begin(1, second, bytes: 10, deadline: 1_000, at: 0)
        table.handleUnsent(1, at: 0)
        #expect(table.tick(at: .zero + JobRequestTable.retryTime) == [.send(1, to: b)])
        table.handleUnsent(1, at: 500)
        #expect(table.tick(at: 1_000) == [.end(1, .late(mayStand: false))])
    }

    @Test func moreThanTheLimitIsRefusedAtOnce() {
        var table = table(.awaited)
        _ = table.begin(1, second, bytes: JobRequestTable.bytesMax, deadline: 1_000, at: 0)
        #expect(table.begin(2, second, bytes: 1, deadline: 1_000, at: 0) == [.end(2, .full)])
        _ = table.withdraw(1)
        #expect(table.begin(3, second, bytes: 1, deadline: 1_000, at: 0).isEmpty)
    }

    @Test func anotherLeaderGetsWhatTheFirstHasNotAnswered() {
        var table = table()
        _ = table.begin(1, second, bytes: 10, deadline: 1_000, at: 0)
        #expect(table.changed([.leader(a), .leader(a)]) == [.send(1, to: a)])
        table.turnedDown(1, by: b, at: 0)
        #expect(table.tick(at: 100).isEmpty)
        #expect(table.acceptAnswer(1, by: b) == false, "else a lease would wait at the new leader for nobody")
        table.turnedDown(1, by: a, at: 100)
        #expect(table.tick(at: 200) == [.send(1, to: a)])
    }
}
