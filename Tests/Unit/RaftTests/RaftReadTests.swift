import Cluster
import Raft
import Reactor
import Simulator
import Testing

/// Reads without a write (Raft thesis §6.4).
struct RaftReadTests {
    @Test func aReadWaitsForAnswersToMessagesThatWereSentAfterIt() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        _ = bench.propose("x", to: "n1")
        bench.deliver()
        #expect(bench.with("n1") { $0.read(at: $1) } == 1)
        #expect(bench["n1"].reads.isEmpty)
        bench.deliver()
        #expect(bench["n1"].reads == [RaftReads(through: 1, index: LogIndex(rawValue: 2))])
    }

    @Test func oneRoundServesAllThatWait() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        for _ in 0..<3 { _ = bench.with("n1") { $0.read(at: $1) } }
        let sent = bench.wire.count
        bench.deliver()
        #expect(sent == 2, "the first read asked both followers, the others wait for the next round")
        #expect(bench["n1"].reads.map(\.through) == [1, 3])
    }

    /// A group whose leader n1 has just confirmed read 1 by asking all followers.
    private func afterAFirstRead(voters: [String] = ["n1", "n2", "n3"]) -> RaftBench {
        var bench = RaftBench(voters: voters)
        bench.timeOut("n1")
        bench.deliver()
        bench.timeOut("n1")
        bench.deliver()
        _ = bench.with("n1") { $0.read(at: $1) }
        #expect(bench.wire.count == voters.count - 1)
        bench.deliver()
        return bench
    }

    @Test(arguments: [["n1", "n2", "n3"], ["n1", "n2", "n3", "n4", "n5"]])
    func laterReadsAskOnlyAMajority(voters: [String]) {
        var bench = afterAFirstRead(voters: voters)
        for ticket in UInt64(2)...4 {
            _ = bench.with("n1") { $0.read(at: $1) }
            #expect(bench.wire.count == voters.count / 2)
            while bench.wire.count > 1 { bench.deliver(at: 0) }
            #expect(bench["n1"].reads.last?.through == ticket - 1, "one answer of the majority is missing")
            bench.deliver()
            #expect(bench["n1"].reads.last?.through == ticket)
        }
    }

    @Test func allFollowersAreAskedAgainAfterAHeartbeat() {
        var bench = afterAFirstRead()
        bench.run(bench.settings.heartbeat.milliseconds + 10)
        _ = bench.with("n1") { $0.read(at: $1) }
        #expect(bench.wire.count == 2)
    }

    @Test func aFrozenFollowerDelaysOneReadByFiveMilliseconds() {
        var bench = afterAFirstRead()
        _ = bench.with("n1") { $0.read(at: $1) }
        let frozen = bench.wire.removeLast().to
        let asked = bench.now
        bench.timeOut("n1")
        #expect(bench.now == asked + .milliseconds(5))
        bench.wire.removeAll { $0.to == frozen }
        bench.deliver()
        #expect(bench["n1"].reads.map(\.through) == [1, 2])

        _ = bench.with("n1") { $0.read(at: $1) }
        #expect(bench.wire.count == 1 && bench.wire[0].to != frozen)
    }

    @Test func aReadIsAnsweredWhenTheFollowerThatItAskedIsRemoved() {
        var bench = afterAFirstRead()
        _ = bench.with("n1") { $0.read(at: $1) }
        let removed = bench.wire[0].to.id.text
        let target = bench.target("n1", removed == "n2" ? "n3" : "n2")
        bench.with("n1") { $0.adopt(target, at: $1) }
        bench.run(200, without: [removed])
        #expect(bench["n1"].core?.members.voters.contains(RaftBench.member(removed)) == false)
        #expect(bench["n1"].reads.map(\.through) == [1, 2])
    }

    /// The old leader's clock has stood still, so it still asks only one follower.
    @Test func aReplacedLeaderAnswersNoReadThatAsksOneFollower() {
        var bench = afterAFirstRead()
        let stopped = bench["n1"].core
        let stoppedAt = bench.now
        bench["n1"].core = nil
        bench.run(1_500)
        #expect(bench.leaders.count == 1)
        bench["n1"].core = stopped
        bench.with("n1") { core, _ in _ = core.read(at: stoppedAt) }
        #expect(bench.wire.count == 1)
        bench.deliver()
        #expect(bench["n1"].reads.map(\.through) == [1])
        #expect(bench["n1"].core?.role == .follower)
    }

    /// A paused leader that has been replaced would return stale data (etcd #7331 and #20418).
    @Test func aLeaderThatHasASuccessorAnswersNoRead() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        // n1 stands still for a second while another is elected and commits something.
        let stopped = bench["n1"].core
        bench["n1"].core = nil
        bench.run(1_500)
        #expect(bench.leaders.count == 1)
        _ = bench.propose("y", to: bench.leaders[0])
        bench.deliver()
        bench["n1"].core = stopped
        #expect(bench.with("n1") { $0.read(at: $1) } != nil, "it doesn't know yet")
        bench.deliver()
        #expect(bench["n1"].reads.isEmpty)
        #expect(bench["n1"].core?.role == .follower)
    }

    @Test func aNewLeaderAnswersReadsOnceItKnowsAllThatIsCommitted() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        bench.timeOut("n1")
        while bench.leaders.isEmpty { bench.deliver(at: 0) }
        #expect(bench.with("n1") { $0.read(at: $1) } == 1)
        bench.deliver()
        #expect(bench["n1"].reads == [RaftReads(through: 1, index: LogIndex(rawValue: 1))])
    }

    @Test func aSingleVoterAnswersAtOnceAndAFollowerNever() {
        var bench = RaftBench(voters: ["n1"])
        #expect(bench.with("n1") { $0.read(at: $1) } == 1)
        #expect(bench["n1"].reads.count == 1)
        var other = RaftBench.led(by: "n1")
        #expect(other.with("n2") { $0.read(at: $1) } == nil)
    }

    @Test func aReadThatIsInFlightWhileTheLastFollowerIsRemovedIsAnswered() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        let target = bench.target("n1")
        bench.with("n1") { $0.adopt(target, at: $1) }
        bench.timeOut("n1")
        bench.deliver()
        #expect(bench["n1"].core?.members.voters.count == 2)
        #expect(bench.with("n1") { $0.read(at: $1) } == 1)
        bench.timeOut("n1")
        #expect(bench["n1"].core?.members.text == "n1")
        #expect(bench.with("n1") { $0.read(at: $1) } == 2)
        bench.deliver()
        #expect(bench["n1"].reads.map(\.through) == [1, 2])
    }
}
