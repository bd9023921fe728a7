import Cluster
import JobEngine
import Raft
import Reactor
import Simulator
import TestSupport
import Testing

/// How a group gets other members (Raft thesis §4).
struct RaftMembershipTests {
    /// Records each change to the leader's members, until nothing changes for a second.
    private func changes(_ bench: inout RaftBench, to target: RaftTarget) -> [String] {
        for member in bench.members where member.core != nil {
            bench.with(member.identity.id.text) { $0.adopt(target, at: $1) }
        }
        var seen: [String] = []
        var quiet = 0
        while quiet < 100 {
            bench.run(10)
            quiet += 1
            guard let leader = bench.leaders.first, let text = bench[leader].core?.members.text, text != seen.last
            else { continue }
            seen.append(text)
            quiet = 0
        }
        return seen
    }

    /// Job rule: log compaction.
    @Test func aGroupOfOneGrowsToThreeWithoutEverHavingTwoVotersForLong() {
        var bench = RaftBench(voters: ["n1"])
        _ = bench.propose("x", to: "n1")
        for name in ["n2", "n3"] { bench.add(RaftBench.member(name), RaftStore()) }
        let target = bench.target("n1", "n2", "n3")
        #expect(changes(&bench, to: target) == ["n1", "n1+n2", "n1+n2,n3", "n1,n2+n3", "n1,n2,n3"])
        #expect(Set(bench.members.map(\.store.machine)).count == 1)
    }

    @Test func aVoterWithoutItsFileBecomesALearnerBeforeItGetsASnapshot() throws {
        var bench = RaftBench(voters: ["n1"])
        for name in ["n2", "n3"] { bench.add(RaftBench.member(name), RaftStore()) }
        let (target, lost) = (bench.target("n1", "n2", "n3"), RaftBench.member("n3"))
        _ = changes(&bench, to: target)
        bench.crash("n3")
        var part = SnapshotPart()
        part.members = try #require(bench["n1"].core?.members)
        #expect(part.refusal(by: lost, nil) == .declined)
        bench.with("n1") { $0.lacksCopy(lost, at: $1) }
        #expect(changes(&bench, to: target).last == "n1,n2+n3")
        part.members = try #require(bench["n1"].core?.members)
        #expect(part.refusal(by: lost, nil) == nil)
    }

    @Test func aSecondVoterWaitsForTheThird() {
        var bench = RaftBench(voters: ["n1"])
        bench.add(RaftBench.member("n2"), RaftStore())
        #expect(changes(&bench, to: bench.target("n1", "n2", "n3")) == ["n1", "n1+n2"])
    }

    @Test func ofTwoNodesOneVotes() {
        var bench = RaftBench(voters: ["n1"])
        bench.add(RaftBench.member("n2"), RaftStore())
        #expect(changes(&bench, to: bench.target("n1", "n2")).last == "n1+n2")
        _ = bench.propose("x", to: "n1")
        #expect(bench["n1"].core?.copies(of: LogIndex(rawValue: 3)) == 1)
        bench.deliver()
        #expect(bench["n1"].core?.copies(of: LogIndex(rawValue: 3)) == 2)
        bench.crash("n2")
        #expect(bench.propose("y", to: "n1") != .notLeader)
        #expect(bench["n1"].core?.committed == LogIndex(rawValue: 4))
    }

    /// Under its old identity, a wiped node could vote twice in one term.
    @Test func aWipedNodeIsAnotherMember() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        bench.crash("n3")
        let old = bench["n3"].identity
        bench.add(RaftBench.member("n3", life: 2), RaftStore())
        let target = bench.target("n1", "n2", "n3")
        #expect(changes(&bench, to: target) == ["n1,n2,n3", "n1,n2", "n1,n2+n3", "n1,n2,n3"])
        #expect(bench["n1"].core?.members.all.contains(old) == false)
    }

    @Test func aNodeThatTheRosterReplacesGoesOnceItsSuccessorVotes() {
        var bench = RaftBench.led(by: "n1")
        bench.add(RaftBench.member("n4"), RaftStore())
        let target = bench.target("n1", "n2", "n4")
        #expect(changes(&bench, to: target) == ["n1,n2,n3", "n1,n2,n3+n4", "n1,n2,n3,n4", "n1,n2,n4"])
    }

    @Test func aLeaderThatTheRosterDropsHandsOverAndIsRemoved() {
        var bench = RaftBench.led(by: "n1")
        let target = bench.target("n2", "n3")
        #expect(changes(&bench, to: target).last == "n2+n3")
        #expect(bench.leaders == ["n2"])
    }

    /// With n1 and n3 as its voters the group would stand still.
    @Test func aNewLeaderRemovesADeadVoterBeforeALiveOne() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        bench.crash("n3")
        let target = bench.target("n1")
        bench.with("n1") { $0.adopt(target, at: $1) }
        bench.timeOut("n1")
        bench.deliver()
        #expect(changes(&bench, to: target).last == "n1")
        #expect(bench.leaders == ["n1"])
    }

    @Test func thePreferredLeaderLeadsOnceItHasAllEntries() {
        var bench = RaftBench.led(by: "n2")
        _ = changes(&bench, to: bench.target("n1", "n2", "n3", leader: "n1"))
        #expect(bench.leaders == ["n1"])
        #expect(bench["n1"].core?.hardState.term == Term(rawValue: 2), "one election, by transfer")
    }

    /// A start knows nothing of the others until they are linked. That is no reason to change anything.
    @Test func aNodeThatIsNotLinkedStaysTheMemberThatItIs() {
        var bench = RaftBench.led(by: "n1")
        let target = RaftTarget(nodes: bench.members.map(\.identity.id), uids: [:])
        #expect(changes(&bench, to: target) == ["n1,n2,n3"])
    }

    /// Ongaro, "bug in single-server membership changes" (raft-dev, 2015).
    @Test func noMemberChangesBeforeTheLeaderHasCommittedInItsTerm() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        bench.timeOut("n1")
        while bench.leaders.isEmpty { bench.deliver(at: 0) }
        let target = bench.target("n1")
        bench.with("n1") { $0.adopt(target, at: $1) }
        bench.wire = []
        bench.now += 100
        bench.with("n1") { $0.tick(at: $1) }
        #expect(bench["n1"].core?.members.voters.count == 3)
        bench.run(1_000)
        #expect(bench["n1"].core?.members.text == "n1")
    }

    /// A majority must be available to agree to the change, and to everything after it.
    @Test func noChangeIsMadeThatWouldLeaveNoMajority() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        bench.crash("n2")
        bench.run(1_000)
        // Removing n3 would leave n1 and n2, of which one is dead. So n2 loses its vote first.
        let target = bench.target("n1", "n2")
        #expect(changes(&bench, to: target) == ["n1,n2,n3", "n1,n3+n2", "n1+n2"])
    }

    /// Otherwise n1 could crash without the entry that leaves it the only voter. It would need the vote of n2, whose
    /// log is longer then, and which believes that it has none.
    @Test func otherMembersAreSentOnceTheyAreOnTheLeadersDisk() {
        var bench = RaftBench(voters: ["n1", "n2"])
        bench.timeOut("n1")
        bench.run(200)
        bench["n1"].isSlow = true
        let target = bench.target("n1", "n2")
        bench.with("n1") { $0.adopt(target, at: $1) }
        bench.run(300)
        #expect(bench["n1"].core?.members.text == "n1+n2")
        #expect(bench["n2"].core?.members.text == "n1,n2")
        bench.sync("n1")
        bench.run(200)
        #expect(bench["n2"].core?.members.text == "n1+n2")
    }

    @Test func majoritiesBeforeAndAfterASingleChangeShareAMember() {
        let all = (1...5).map { RaftBench.member("n\($0)") }
        for count in 1...4 {
            let before = RaftMembers(voters: Array(all.prefix(count)), learners: [all[count]])
            for after in [before.promoting(all[count]), before.demoting(all[0])] where !after.voters.isEmpty {
                for first in 0..<32 {
                    for second in 0..<32 where first & second == 0 {
                        let isFirst = before.hasQuorum { member in first >> all.firstIndex(of: member)! & 1 == 1 }
                        let isSecond = after.hasQuorum { member in second >> all.firstIndex(of: member)! & 1 == 1 }
                        #expect(!(isFirst && isSecond))
                    }
                }
            }
        }
    }
}
