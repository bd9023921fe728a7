import Cluster
import Raft
import Reactor
import Simulator
import TestSupport
import Testing

/// Tests leader election (Raft §5.2 and §5.4, thesis §3.10, §4.2.3, §6.2 and §9.6).
struct RaftElectionTests {
    @Test func aMemberThatHearsNoLeaderIsElectedByAMajority() {
        let bench = RaftBench.led(by: "n1")
        #expect(bench.leaders == ["n1"])
        #expect(bench["n2"].core?.softState.leader == bench["n1"].identity)
        let hardState = RaftHardState(term: Term(rawValue: 1), vote: bench["n1"].identity)
        #expect(bench.members.allSatisfy { $0.store.hardState == hardState })
    }

    @Test func aGroupOfOneVoterLeadsAfterItsFirstWrite() {
        let bench = RaftBench(voters: ["n1"])
        #expect(bench.leaders == ["n1"])
        #expect(bench["n1"].store.machine.last == LogPosition(index: LogIndex(rawValue: 1), term: Term(rawValue: 1)))
        #expect(bench["n1"].store.entries.isEmpty, "nobody will ever ask for them")
    }

    @Test func aQuietGroupKeepsItsLeaderAndItsTerm() {
        var bench = RaftBench.led(by: "n1")
        bench.run(10_000)
        #expect(bench.leaders == ["n1"])
        #expect(bench["n1"].core?.hardState.term == Term(rawValue: 1))
    }

    @Test func aResetLinkBringsANewLeaderWithinATenthOfASecond() {
        var bench = RaftBench.led(by: "n1")
        bench.run(1_000)
        let (leader, start) = (bench["n1"].identity, bench.now)
        bench.crash("n1")
        for name in ["n2", "n3"] { bench.with(name) { $0.linkLost(to: leader, isReset: true, at: $1) } }
        while bench.leaders.isEmpty, bench.now < start + 1_000 { bench.run(10) }
        #expect(bench.now.since(start) <= 100)
    }

    /// The leader has died, and both survivors have sent their PreVotes before either has read the other's.
    private func crossingPreVotes() -> RaftBench {
        var bench = RaftBench.led(by: "n1")
        bench.run(1_000)
        let leader = bench["n1"].identity
        bench.crash("n1")
        for name in ["n2", "n3"] { bench.with(name) { $0.linkLost(to: leader, isReset: true, at: $1) } }
        for name in ["n2", "n3"] { bench.timeOut(name) }
        #expect(bench.members.compactMap(\.core?.role) == [.preCandidate, .preCandidate])
        return bench
    }

    @Test func crossingPreVotesDoNotSplitTheVote() {
        var bench = crossingPreVotes()
        bench.deliver()
        #expect(bench.leaders == ["n2"])
    }

    @Test func theOtherMemberWinsIfTheFavouredOneGetsNoMajority() {
        var bench = crossingPreVotes()
        let start = bench.now
        while bench.leaders.isEmpty, bench.now < start + 1_000 {
            // The favoured member asks all the time, and no vote reaches it.
            let ask = bench.wire.filter { $0.from.id.text == "n2" }
            bench.deliver { if case .requestVoteResponse = $0.message.body { $0.to.id.text != "n2" } else { true } }
            bench.wire = ask
            bench.now += 10
            for name in ["n2", "n3"] { bench.with(name) { $0.tick(at: $1) } }
        }
        #expect(bench.leaders == ["n3"])
    }

    @Test func theOnlyMemberThatCanWinDoesSoPromptlyAfterALongOutage() {
        var bench = RaftBench.led(by: "n1")
        for name in ["n2", "n3"] { bench.crash(name) }
        _ = bench.propose("x", to: "n1")
        bench.run(20_000)
        #expect(bench.leaders.isEmpty)
        bench.start("n2")
        bench.run(500)
        #expect(bench.leaders == ["n1"])
    }

    @Test func silenceBringsANewLeaderWithinASecond() {
        var bench = RaftBench.led(by: "n1")
        bench.run(1_000)
        let start = bench.now
        bench.crash("n1")
        while bench.leaders.isEmpty, bench.now < start + 2_000 { bench.run(10) }
        #expect(bench.now.since(start) <= 1_000)
        #expect(bench.now.since(start) >= 500)
    }

    /// Raft thesis §9.6.
    @Test func anIsolatedMemberDoesNotDisruptTheLeaderWhenItReturns() {
        var bench = RaftBench.led(by: "n1")
        bench.run(5_000, without: ["n3"])
        #expect(bench["n3"].core?.hardState.term == Term(rawValue: 1), "it only asked whether it would be elected")
        bench.run(1_000)
        #expect(bench.leaders == ["n1"])
        #expect(bench["n1"].core?.hardState.term == Term(rawValue: 1))
    }

    @Test func aLeaderWithoutAMajorityStepsDown() {
        var bench = RaftBench.led(by: "n1")
        bench.run(1_000)
        bench.run(900, without: ["n1"])
        #expect(bench["n1"].core?.role != .leader)
        #expect(bench.propose("x", to: "n1") == .notLeader)
    }

    /// etcd #8501: its term is later than the leader's, so it takes nothing from it, and no election comes about.
    @Test func aMemberWithALaterTermIsTakenInAgain() {
        var bench = RaftBench.led(by: "n1")
        bench.crash("n3")
        var write = RaftWrite(number: 1, committed: .zero)
        write.hardState = RaftHardState(term: Term(rawValue: 7))
        _ = bench["n3"].store.perform(write)
        bench.start("n3")
        bench.run(3_000)
        #expect(bench.leaders.count == 1)
        #expect(bench.members.allSatisfy { $0.core?.hardState.term == bench["n3"].core?.hardState.term })
        #expect(bench["n3"].store.last == bench["n1"].store.last)
    }

    @Test func nobodyVotesTwiceInATermWhateverCrashes() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        let ask = { (log: RaftBench) in
            RaftMessage(logID: 1, term: Term(rawValue: 1), .requestVote(RequestVote(.vote, last: .zero)))
        }(bench)
        let (first, second) = (bench["n1"].identity, bench["n2"].identity)
        bench.with("n3") { $0.receive(ask, from: first, at: $1) }
        bench.crash("n3")
        bench.start("n3")
        bench.wire = []
        bench.with("n3") { $0.receive(ask, from: second, at: $1) }
        #expect(
            bench.wire.map(\.message.body) == [
                .requestVoteResponse(RequestVoteResponse(isPreVote: false, isGranted: false))
            ])
        bench.with("n3") { $0.receive(ask, from: first, at: $1) }
        #expect(
            bench.wire.last?.message.body
                == .requestVoteResponse(RequestVoteResponse(isPreVote: false, isGranted: true)))
    }

    @Test func aVoteIsHeardOfOnlyWhenItIsOnTheDisk() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        bench["n2"].isSlow = true
        bench.crash("n3")
        bench.timeOut("n1")
        bench.deliver()
        #expect(bench.leaders.isEmpty)
        bench.sync("n2")
        bench.deliver()
        #expect(bench.leaders == ["n1"])
    }

    /// Otherwise votes for the log that it had before a crash could elect it with a shorter one.
    @Test func aCandidateAsksForNoVoteBeforeItsOwnIsOnTheDisk() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        bench["n1"].isSlow = true
        bench.timeOut("n1")
        bench.deliver()
        #expect(bench["n1"].core?.role == .candidate)
        #expect(bench["n2"].store.hardState == RaftHardState(), "nobody was asked for more than a PreVote")
        bench.sync("n1")
        bench.deliver()
        #expect(bench.leaders == ["n1"])
    }

    /// A process that stood still finds its timers first, and the leader's messages behind them.
    @Test func aMemberThatWakesLateReadsItsMessagesBeforeCampaigning() {
        var bench = RaftBench.led(by: "n1")
        bench.now += 5_000
        bench.with("n2") { $0.tick(at: $1) }
        #expect(bench["n2"].core?.role == .follower)
        #expect(bench["n2"].core.map { $0.deadline <= bench.now + 30 } == true)
    }

    @Test func aLeaderThatStopsHandsOverToWhoeverHasAllEntries() {
        var bench = RaftBench.led(by: "n1")
        bench.run(300)
        bench.run(200, without: ["n2"]) { _ = $0.propose("x", to: "n1") }
        let start = bench.now
        #expect(bench.with("n1") { $0.handOver(at: $1) })
        #expect(bench.propose("y", to: "n1") == .handingOver)
        bench.deliver()
        #expect(bench.leaders == ["n3"], "n2 lacks an entry")
        #expect(bench.now == start, "no time has passed")
    }

    @Test func aTransferThatComesToNothingIsGivenUp() {
        var bench = RaftBench.led(by: "n1")
        bench.run(300)
        #expect(bench.with("n1") { $0.handOver(at: $1) })
        bench.wire = []
        bench.run(700)
        #expect(bench.leaders == ["n1"])
        #expect(bench.propose("x", to: "n1") != .handingOver)
    }

    /// etcd #10998: n2 and n3 were made voters by entries that n3 doesn't have yet. Without its vote nobody can lead.
    @Test func aLearnerVotesForWhoeverKnowsThatItIsAVoter() {
        let (n1, n2, n3) = (RaftBench.member("n1"), RaftBench.member("n2"), RaftBench.member("n3"))
        let before = RaftStore(RaftMachine(members: RaftMembers(voters: [n1, n2], learners: [n3])))
        var after = before
        var write = RaftWrite(number: 1, committed: .zero)
        write.entries = [
            RaftEntry(
                index: LogIndex(rawValue: 1), term: Term(rawValue: 1), .members(RaftMembers(voters: [n1, n2, n3])))
        ]
        _ = after.perform(write)
        var bench = RaftBench()
        bench.add(n2, after)
        bench.add(n3, before)
        bench.run(2_000)
        #expect(bench.leaders == ["n2"])
    }

    @Test func messagesOfAnotherLogAreIgnored() {
        var bench = RaftBench(voters: ["n1", "n2", "n3"])
        let other = RaftMessage(logID: 2, term: Term(rawValue: 9), .requestVote(RequestVote(.vote, last: .zero)))
        let sender = bench["n2"].identity
        bench.with("n1") { $0.receive(other, from: sender, at: $1) }
        #expect(bench.wire.isEmpty)
        #expect(bench["n1"].core?.hardState.term == .zero)
    }
}
