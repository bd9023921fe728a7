import Cluster
import Raft
import Reactor
import Simulator
import Testing

/// How entries get from a leader to the others (Raft §5.3), and to their disks.
struct RaftReplicationTests {
    private func index(_ number: UInt64) -> LogIndex { LogIndex(rawValue: number) }

    @Test func aCommandIsAppliedEverywhereOnceAMajorityHasIt() {
        var bench = RaftBench.led(by: "n1")
        #expect(bench.propose("x", to: "n1") == .accepted(LogPosition(index: index(2), term: Term(rawValue: 1))))
        bench.run(200)
        #expect(bench.members.allSatisfy { $0.store.machine.last.index == index(2) })
        #expect(Set(bench.members.map(\.store.machine.digest)).count == 1)
    }

    /// Raft thesis §10.2.1.
    @Test func aLeaderSendsWhileItWritesAndCommitsWithoutItsOwnDisk() {
        var bench = RaftBench.led(by: "n1")
        bench["n1"].isSlow = true
        _ = bench.propose("x", to: "n1")
        bench.deliver()
        #expect(bench["n1"].core?.committed == index(2))
        #expect(bench["n1"].store.last.index == index(1))
    }

    @Test func noFollowerAcknowledgesWhatItsDiskHasNotGot() {
        var bench = RaftBench.led(by: "n1")
        for name in ["n2", "n3"] { bench[name].isSlow = true }
        _ = bench.propose("x", to: "n1")
        bench.run(200)
        #expect(bench["n1"].core?.committed == index(1))
        bench.sync("n3")
        bench.deliver()
        #expect(bench["n1"].core?.committed == index(2))
    }

    /// The machine applies the entry in the same transaction that stores it.
    @Test func aSingleVoterAcknowledgesNothingBeforeItsWriteIsDone() {
        var bench = RaftBench(voters: ["n1"])
        bench["n1"].isSlow = true
        _ = bench.propose("x", to: "n1")
        #expect(bench["n1"].writes.map(\.committed) == [index(2)])
        #expect(bench["n1"].core?.committed == index(1))
        bench.sync("n1")
        #expect(bench["n1"].core?.committed == index(2))
    }

    @Test func anAcknowledgedEntrySurvivesAnySingleCrash() {
        for victim in ["n1", "n2", "n3"] {
            var bench = RaftBench.led(by: "n1")
            _ = bench.propose("x", to: "n1")
            bench.deliver()
            bench.crash(victim)
            bench.run(2_000)
            #expect(bench.leaders.count == 1)
            #expect(
                bench.members.allSatisfy {
                    $0.core == nil || $0.store.entries.contains { $0.content == .command([120]) }
                })
        }
    }

    /// The link stays up while a file is closed, so nothing else tells the leader that entries were dropped.
    @Test func aReopenedFollowerGetsTheEntriesThatItMissedAtOnce() throws {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        let open = try #require(bench["n3"].core)
        bench.crash("n3")
        _ = bench.propose("x", to: "n1")
        bench.run(200)
        bench["n3"].core = RaftCore(own: open.own, logID: 1, stored: bench["n3"].store.stored, seed: 1, at: bench.now)
        bench.run(RaftSettings().heartbeat.milliseconds + 10)
        #expect(bench["n3"].store.last.index == index(2))

        bench.run(1_000)
        #expect(bench["n1"].core?.log.lastIndex == index(2), "it was not demoted for lost entries")
    }

    @Test func noMoreIsInFlightToAFollowerThanTheWindowHolds() {
        var settings = RaftSettings()
        (settings.inflightBytesMax, settings.messageMax) = (4_000, 1_000)
        var bench = RaftBench.led(by: "n1", settings: settings)
        bench.run(200)
        for _ in 0..<100 { _ = bench.with("n1") { $0.propose(Array(repeating: 0, count: 100), at: $1) } }
        let sent = bench.wire.filter { $0.to.id.text == "n2" }.map(\.message.bytes.count)
        #expect(sent.reduce(0, +) < 6_000)
        bench.deliver()
        #expect(bench["n2"].store.last.index == index(101))
    }

    @Test func proposalsAreRefusedWhileTooMuchWaits() {
        var settings = RaftSettings()
        settings.uncommittedMax = 1_000
        var bench = RaftBench.led(by: "n1", settings: settings)
        let large = Array(repeating: UInt8(0), count: 600)
        for _ in 0..<2 { _ = bench.with("n1") { $0.propose(large, at: $1) } }
        #expect(bench.with("n1") { $0.propose(large, at: $1) } == .full)
        bench.deliver()
        #expect(bench.with("n1") { $0.propose(large, at: $1) } != .full)
    }

    @Test func oldEntriesComeFromTheStore() {
        var settings = RaftSettings()
        settings.recentMax = 0
        var bench = RaftBench.led(by: "n1", settings: settings)
        bench.crash("n3")
        for _ in 0..<20 {
            _ = bench.propose("x", to: "n1")
            bench.deliver()
        }
        bench.start("n3")
        bench.run(500)
        #expect(bench["n3"].store.last == bench["n1"].store.last)
    }

    @Test func aFollowerThatNeedsCompactedEntriesGetsASnapshot() {
        var bench = RaftBench.led(by: "n1")
        bench.crash("n3")
        for _ in 0..<20 {
            _ = bench.propose("x", to: "n1")
            bench.deliver()
        }
        bench.run(1_000)
        let releasable = bench["n1"].core?.releasable ?? .zero
        #expect(releasable == index(21), "a member that is away keeps no entries")
        bench["n1"].store.compact(through: releasable)
        bench.with("n1") { $0.compacted(through: releasable, at: $1) }
        bench.start("n3")
        bench.run(500)
        #expect(bench["n3"].store.base.index == index(21))
        _ = bench.propose("y", to: "n1")
        bench.run(200)
        #expect(Set(bench.members.map(\.store.machine)).count == 1)
    }

    @Test func aProbeThatIsRefusedTwiceCostsNoSnapshot() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        bench.crash("n3")
        _ = bench.propose("x", to: "n1")
        bench.run(1_000)
        bench["n2"].store.compact(through: index(1))
        bench.with("n2") { $0.compacted(through: index(1), at: $1) }
        _ = bench.with("n1") { $0.handOver(at: $1) }
        bench.deliver()
        #expect(bench.leaders == ["n2"])

        bench.start("n3")
        bench.wire += bench.wire
        bench.run(500)
        #expect(bench["n3"].store.base.index == .zero)
        #expect(Set(bench.members.map(\.store.machine)).count == 1)
    }

    @Test func entriesStayWhileAFollowerThatIsThereNeedsThem() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        bench["n3"].isSlow = true
        _ = bench.propose("x", to: "n1")
        bench.run(1_000)
        #expect(bench["n1"].core?.releasable == index(1))
    }

    /// A short message may overtake a long one that goes in parts.
    @Test func messagesThatOvertakeEachOtherDoNoHarm() {
        var settings = RaftSettings()
        settings.messageMax = 1
        for seed in 0..<50 {
            var bench = RaftBench.led(by: "n1", settings: settings)
            bench.run(200)
            for number in 0..<8 { _ = bench.propose("\(number)", to: "n1") }
            var state = seed
            while !bench.wire.isEmpty {
                state = state &* 1_103_515_245 &+ 12_345
                bench.deliver(at: abs(state >> 8) % bench.wire.count)
            }
            bench.run(300)
            #expect(Set(bench.members.map(\.store.machine)).count == 1)
            #expect(bench["n1"].core?.committed == index(9))
        }
    }

    @Test func aLostMessageIsSentAgain() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        _ = bench.propose("x", to: "n1")
        bench.wire = []
        bench.run(3_000)
        #expect(bench["n1"].core?.committed == index(2), "nobody told the leader")
        _ = bench.propose("y", to: "n1")
        bench.wire = []
        for name in ["n2", "n3"] {
            let member = bench[name].identity
            bench.with("n1") { $0.linkLost(to: member, isReset: false, at: $1) }
        }
        bench.deliver()
        #expect(bench["n1"].core?.committed == index(3), "the link did")
    }

    @Test func resendsBackOffUntilTheFollowerHasCaughtUp() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        /// Loses the entries for n3, and returns the seconds at which they were sent.
        func sendTimes(for seconds: UInt64) -> [UInt64] {
            let start = bench.now
            var times: [UInt64] = []
            _ = bench.propose("x", to: "n1")
            while bench.now < start + .seconds(seconds) {
                bench.deliver { letter in
                    guard case .appendEntries(let append) = letter.message.body else { return true }
                    return append.entries.isEmpty || letter.to.id.text != "n3"
                }
                times += bench.wire.map { _ in bench.now.since(start).milliseconds / 1_000 }
                bench.wire = []
                bench.timeOut("n1")
            }
            return times
        }
        #expect(sendTimes(for: 200) == [0, 2, 6, 14, 30, 62, 122, 182])

        let third = bench["n3"].identity
        bench.with("n1") { $0.linkLost(to: third, isReset: false, at: $1) }
        bench.deliver()
        #expect(bench["n3"].core?.log.lastIndex == bench["n1"].core?.log.lastIndex, "a lost link resends at once")
        #expect(sendTimes(for: 7) == [0, 2, 6])
    }

    /// The node's disk has lost data that it had synced, so it may have lost a vote too.
    @Test func aMemberThatLostAcknowledgedEntriesIsDemotedUntilItCatchesUp() {
        var bench = RaftBench.led(by: "n1")
        bench.run(200)
        let before = bench["n3"].store
        _ = bench.propose("x", to: "n1")
        bench.run(200)
        bench.crash("n3")
        bench["n3"].store = before
        bench.start("n3")
        let group = bench["n1"].core!.members
        let target = bench.target("n1", "n2", "n3")
        bench.with("n1") { $0.adopt(target, at: $1) }
        var seen: [RaftMembers] = []
        for _ in 0..<100 {
            bench.run(10)
            if let members = bench["n1"].core?.members, seen.last != members { seen.append(members) }
        }
        #expect(seen == [group, group.demoting(group.voters[2]), group])
        #expect(Set(bench.members.map(\.store.machine)).count == 1)
    }

    @Test func aLeaderThatContradictsACommittedEntryIsReportedAndIgnored() {
        var bench = RaftBench.led(by: "n1")
        _ = bench.propose("x", to: "n1")
        bench.run(200)
        let entry = RaftEntry(index: index(2), term: Term(rawValue: 2), .command([]))
        let append = AppendEntries(
            number: 1, previous: LogPosition(index: index(1), term: Term(rawValue: 1)), entries: [entry],
            committed: index(2), released: .zero)
        let leader = bench["n2"].identity
        bench.with("n3") {
            $0.receive(RaftMessage(logID: 1, term: Term(rawValue: 2), .appendEntries(append)), from: leader, at: $1)
        }
        #expect(bench["n3"].faults == [.contradiction(at: entry.position, leader: leader)])
        #expect(bench["n3"].store.last == bench["n1"].store.last)
    }
}
