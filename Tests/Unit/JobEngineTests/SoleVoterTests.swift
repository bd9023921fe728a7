import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport
import Testing

private func member(_ name: String, life: UInt64 = 1) -> RaftMember {
    RaftMember(id: NodeID(name)!, uid: NodeUID(high: life, low: 0))
}

private let a = member("a")
private let b = member("b")
private let c = member("c")
private let d = member("d")
private let partition = JobPartitionID(rawValue: 0)

/// `a` is a sole voter, in a roster of `a`, `b` and `c`.
private struct Nodes {
    var peers: [NodeID: JobPeer] = [:]
    var listed = Set([a, b, c].map(\.id))

    init() { report(a, voters: [a], term: 900, isLeader: true) }

    mutating func report(
        _ member: RaftMember, voters: [RaftMember] = [], term: UInt64 = 5, last: UInt64 = 10, isLeader: Bool = false,
        state: JobReport.Copy.State = .open, logID: UInt64 = 7
    ) {
        var copy = JobReport.Copy(logID: logID, state)
        copy.term = Term(rawValue: term)
        copy.last = LogPosition(index: LogIndex(rawValue: last), term: copy.term)
        copy.members = RaftMembers(voters: voters)
        copy.isLeader = isLeader
        copy.isSettled = isLeader
        var report = JobReport()
        report.revision = 1
        report.copies[partition] = copy
        peers[member.id] = .linked(member.uid, report)
    }

    mutating func reportNoCopy(_ member: RaftMember, revision: UInt32 = 1) {
        var report = JobReport()
        report.revision = revision
        peers[member.id] = .linked(member.uid, report)
    }

    /// Adds a history to the member's report. `terms` are pairs of a first index and a term, after the entry `base`.
    mutating func tell(
        _ member: RaftMember, committed: (UInt64, UInt64), membersAt: UInt64, base: UInt64 = 0,
        terms: [(UInt64, UInt64)] = [], learners: [RaftMember] = []
    ) {
        func position(_ pair: (UInt64, UInt64)) -> LogPosition {
            LogPosition(index: LogIndex(rawValue: pair.0), term: Term(rawValue: pair.1))
        }
        guard case .linked(let uid, var report) = peers[member.id], var copy = report.copies[partition] else { return }
        let outline = LogOutline(
            base: position((base, 0)), terms: terms.map(position), lastIndex: terms.isEmpty ? nil : copy.last.index)
        copy.members = RaftMembers(voters: copy.members.voters, learners: learners)
        copy.history = LogHistory(
            committed: position(committed), membersIndex: LogIndex(rawValue: membersAt), outline: outline)
        report.copies[partition] = copy
        peers[member.id] = .linked(uid, report)
    }

    func soleVoterCheck(at viewer: RaftMember) -> SoleVoterCheck {
        SoleVoterCheck(partition, logID: 7, peers: peers, listed: listed, viewer: viewer)
    }

    var soleVoterCheck: SoleVoterCheck { soleVoterCheck(at: a) }
    var vote: SoleVote { soleVoterCheck.judge(soleVoter: a) }

    func view(at viewer: RaftMember) -> JobPartitionView {
        let manifest = JobManifest(id: 1, revision: 1, partitions: [JobManifest.Partition(logID: 7, founder: a)])
        return JobPartitionView(
            partition, manifest, owners: [a, b, c].map(\.id), peers: peers, listed: listed, viewer: viewer)
    }
}

private func suspicion(missing: [RaftMember]) -> StaleDiskSuspicion {
    StaleDiskSuspicion(voter: a.id, opponents: [b.id], .undecided(missing: missing.map(\.id)))
}

private let behind = StaleDiskSuspicion(voter: a.id, opponents: [b.id], .behind)

extension SoleVoterHold {
    fileprivate mutating func reconcile(_ soleVoterCheck: SoleVoterCheck, revision: UInt32, at now: MonotonicTime) {
        reconcile(soleVoterCheck, revision: revision, awaitsPeer: false, at: now)
    }
}

struct SoleVoterTests {
    // MARK: The verdict

    @Test(arguments: [[a, b, c], [b, c], [b, c, d]]) func twoSoundCopiesOutvoteASoleVoter(voters: [RaftMember]) {
        var nodes = Nodes()
        for sound in [b, c] { nodes.report(sound, voters: voters) }
        #expect(nodes.vote == .outvoted)
        nodes.listed = [a.id]
        #expect(nodes.vote == .outvoted, "an old roster changes nothing")
    }

    @Test func aShrinkStandsAgainstTheVotersThatWereLeftBehind() {
        var nodes = Nodes()
        nodes.report(c, voters: [a, b, c], last: 10)
        nodes.report(b, voters: [a, b], last: 11)
        #expect(nodes.vote == .stands)
    }

    @Test func oneOpponentCastsSuspicionUntilTheThirdVoterHasReported() {
        var nodes = Nodes()
        nodes.report(b, voters: [a, b, c])
        #expect(nodes.vote == .staleDiskSuspected(suspicion(missing: [c])))
        nodes.peers[c.id] = .awaited
        #expect(nodes.vote == .staleDiskSuspected(suspicion(missing: [])))
        nodes.report(c, state: .opening)
        #expect(nodes.vote == .staleDiskSuspected(suspicion(missing: [])))
        nodes.report(c, state: .failed)
        #expect(nodes.vote == .staleDiskSuspected(suspicion(missing: [c])))
    }

    @Test func theSuspicionEndsIfTheThirdVoterCannotOppose() {
        var nodes = Nodes()
        nodes.report(b, voters: [a, b, c])
        nodes.reportNoCopy(c)
        #expect(nodes.vote == .stands)
        nodes.report(member("c", life: 2), state: .opening)
        #expect(nodes.vote == .stands, "a wiped node is another member")
        nodes.report(c, voters: [a, b, c], logID: 8)
        #expect(nodes.vote == .stands, "another log has no say")
        nodes.peers[c.id] = nil
        nodes.listed.remove(c.id)
        #expect(nodes.vote == .stands, "a removed node is not waited for")
    }

    // MARK: Histories

    /// `a` has the entries 1 to 7 of term 5, and 8 to 10 of term 900. `b` is its learner.
    private func makePair(committed: (UInt64, UInt64), membersAt: UInt64 = 2) -> Nodes {
        var nodes = Nodes()
        nodes.tell(a, committed: (10, 900), membersAt: 2, terms: [(1, 5), (8, 900)], learners: [b])
        nodes.report(b, voters: [a], last: committed.0)
        nodes.tell(b, committed: committed, membersAt: membersAt, learners: [b])
        return nodes
    }

    @Test func aLearnerThatIsOnlyBehindCastsNoSuspicion() {
        for committed in [(0, 0), (3, 5), (7, 5), (9, 900)] as [(UInt64, UInt64)] {
            #expect(makePair(committed: committed).vote == .stands, "\(committed)")
        }
    }

    @Test(arguments: [8, 10, 500] as [UInt64]) func oneCopyWithAnEntryThatTheVoterLacksBlocksIt(index: UInt64) {
        var nodes = makePair(committed: (index, 5))
        nodes.report(a, voters: [a], term: 900)
        nodes.tell(a, committed: (10, 900), membersAt: 2, terms: [(1, 5), (8, 900)])
        #expect(nodes.vote == .staleDiskSuspected(behind))
        #expect(nodes.soleVoterCheck(at: b).judge(leader: a, in: Term(rawValue: 900)) == .opposed)
        for viewer in [a, b] {
            #expect(nodes.view(at: viewer).suspicion == behind && nodes.view(at: viewer).state == .noQuorum)
        }
        nodes.listed.remove(b.id)
        #expect(nodes.vote == .stands, "a removed node has no say")
    }

    @Test func laterMembersBlockAVoterThatHasRunAloneForLong() {
        var nodes = makePair(committed: (6, 5), membersAt: 4)
        nodes.tell(a, committed: (10, 900), membersAt: 0, base: 9, terms: [(10, 900)])
        #expect(nodes.vote == .staleDiskSuspected(behind))
    }

    @Test func aReportThatLagsCastsNoSuspicion() {
        let nodes = makePair(committed: (20, 900), membersAt: 15)
        #expect(nodes.soleVoterCheck(at: b).judge(soleVoter: a) == .stands)
        #expect(
            nodes.soleVoterCheck(at: a).judge(soleVoter: a) == .staleDiskSuspected(behind),
            "a node's own report does not lag")
    }

    @Test func ofTwoSoleVotersTheOneWithTheLaterMembersStands() {
        var nodes = makePair(committed: (3, 5))
        nodes.report(b, voters: [b], term: 950, last: 4)
        nodes.tell(b, committed: (4, 950), membersAt: 1, terms: [(1, 5), (4, 950)], learners: [a])
        #expect(nodes.vote == .stands)
        #expect(
            nodes.soleVoterCheck.judge(soleVoter: b)
                == .staleDiskSuspected(StaleDiskSuspicion(voter: b.id, opponents: [a.id], .behind)))
    }

    @Test func aHistoryArrivesAsItWasSentAndACutOneIsRefused() throws {
        guard case .linked(_, var report) = makePair(committed: (3, 5)).peers[a.id] else { return }
        report.notes.directory = .copied
        var writer = WireWriter(capacity: 0)
        JobHistoryReport(of: report).write(to: &writer)
        let (past, plain) = (writer.bytes, report.bytes)
        var received = try JobReport(reading: plain.span)
        try JobHistoryReport(reading: past.span).complete(&received)
        #expect(received == report)
        for count in 2..<past.count {
            #expect(throws: WireError.self) { try JobHistoryReport(reading: past.span.extracting(first: count)) }
        }
    }

    // MARK: The other copies

    @Test func aLeaderIsBelievedOnlyOnceItHasReportedItsTerm() {
        var nodes = Nodes()
        nodes.report(b, voters: [a, b, c], term: 5)
        #expect(nodes.soleVoterCheck.judge(leader: b, in: Term(rawValue: 5)) == .credible)
        #expect(nodes.soleVoterCheck.judge(leader: b, in: Term(rawValue: 6)) == .unreported)
        #expect(nodes.soleVoterCheck.judge(leader: c, in: Term(rawValue: 5)) == .unreported)
        #expect(nodes.soleVoterCheck.judge(leader: a, in: Term(rawValue: 900)) == .opposed)
        nodes.reportNoCopy(c)
        #expect(nodes.soleVoterCheck.judge(leader: a, in: Term(rawValue: 900)) == .credible)
    }

    @Test func anOutvotedCopyGetsNoRequestsAndFoundsNoRecovery() {
        var nodes = Nodes()
        nodes.report(b, voters: [b, c, d], isLeader: true)
        nodes.report(c, voters: [b, c, d], last: 9)
        let view = nodes.view(at: c)
        #expect(view.route == .leader(b.id) && view.bestCopy == b.id && view.suspicion == nil)
        #expect(view.members.voters == [b, c, d])
    }

    @Test func aSuspicionBlocksRequestsAndNamesTheNodes() {
        var nodes = Nodes()
        nodes.report(b, voters: [a, b, c])
        var outage = JobOutage(unreachable: [c.id], broken: [a.id])
        outage.suspicion = suspicion(missing: [c])
        #expect(nodes.view(at: b).route == .blocked(outage))
        nodes.peers[c.id] = .awaited
        #expect(nodes.view(at: b).route == .awaited && nodes.view(at: b).suspicion == nil)
    }

    @Test func aVoterThatHasSeenTheShrinkGoesOnLeadingAndTellsOfTheSuspicion() {
        var nodes = Nodes()
        nodes.report(b, voters: [a, b, c])
        #expect(nodes.view(at: a).route == .leader(a.id) && nodes.view(at: a).suspicion == suspicion(missing: [c]))
    }

    // MARK: The sole voter

    private func makeHold() throws -> SoleVoterHold {
        try #require(SoleVoterHold(own: a, openedWith: RaftMembers(voters: [a], learners: [b])))
    }

    @Test func onlyACopyThatWasOpenedAsTheSoleVoterIsHeld() {
        #expect(SoleVoterHold(own: a, openedWith: RaftMembers(voters: [a, b])) == nil)
        #expect(SoleVoterHold(own: a, openedWith: RaftMembers(voters: [b], learners: [a])) == nil)
    }

    @Test func aSoleVoterWaitsForItsFirstPeerWithoutALimit() throws {
        var hold = try makeHold()
        for now in [0, 3_600_000] as [MonotonicTime] {
            hold.reconcile(Nodes().soleVoterCheck, revision: 1, awaitsPeer: true, at: now)
            #expect(hold.stance == .waits)
        }
        hold.reconcile(Nodes().soleVoterCheck, revision: 1, at: 3_600_001)
        #expect(hold.stance == .serves)
    }

    @Test func aSoleVoterWritesOnlyToNodesThatItHasHeard() throws {
        var nodes = Nodes()
        var hold = try makeHold()
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 0)
        #expect(hold.stance == .serves && !hold.maySend(to: b))

        nodes.peers[b.id] = .awaited
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 10)
        #expect(hold.stance == .waits)
        nodes.report(b, voters: [a])
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 20)
        #expect(hold.stance == .serves && hold.maySend(to: b))

        // A restart of its learner does not pause it.
        nodes.report(b, state: .opening)
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 30)
        #expect(hold.stance == .serves)
    }

    @Test func aSoleVoterWaitsWhileItIsDoubtedAndGivesWayOnceOutvoted() throws {
        var nodes = Nodes()
        var hold = try makeHold()
        nodes.report(b, voters: [a, b, c])
        for now in [0, 3_600_000] as [MonotonicTime] { hold.reconcile(nodes.soleVoterCheck, revision: 1, at: now) }
        #expect(hold.stance == .waits && !hold.maySend(to: b))
        nodes.report(c, voters: [a, b, c])
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 3_600_001)
        #expect(hold.stance == .givesWay && !hold.maySend(to: b))
    }

    @Test func aSuspicionOutlastsARestartOfTheOpponent() throws {
        var nodes = Nodes()
        var hold = try makeHold()
        nodes.report(b, voters: [a, b, c])
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 0)
        for peer in [nil, .awaited] as [JobPeer?] {
            nodes.peers[b.id] = peer
            hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 3_600_000)
            #expect(hold.stance == .waits)
        }
        nodes.reportNoCopy(b, revision: 1)
        hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 3_600_001)
        #expect(hold.stance == .serves)
    }

    @Test func eachWaitForANodeHasALimit() throws {
        let cases: [(prepare: (inout Nodes) -> Void, wait: Interval)] = [
            ({ $0.peers[b.id] = .awaited }, SoleVoterHold.reportTimeMax),
            ({ $0.report(b, state: .opening) }, SoleVoterHold.reportTimeMax),
            ({ $0.reportNoCopy(b, revision: 2) }, SoleVoterHold.newsTime),
            ({ $0.report(b, voters: [b], logID: 8) }, SoleVoterHold.newsTime),
            ({ $0.report(b, voters: [a, b, d]) }, SoleVoterHold.newsTime),
        ]
        for (prepare, wait) in cases {
            var nodes = Nodes()
            var hold = try makeHold()
            prepare(&nodes)
            hold.reconcile(nodes.soleVoterCheck, revision: 1, at: 0)
            hold.reconcile(nodes.soleVoterCheck, revision: 1, at: MonotonicTime.zero + (wait - .milliseconds(1)))
            #expect(hold.stance == .waits)
            hold.reconcile(nodes.soleVoterCheck, revision: 1, at: .zero + wait)
            #expect(hold.stance == .serves)
        }
    }

    @Test func aNodeThatWasNeverHeardIsAwaitedAgainWhenItReturns() throws {
        var nodes = Nodes()
        var hold = try makeHold()
        let moments: [(JobPeer?, MonotonicTime)] = [(.awaited, 0), (nil, 1_000), (.awaited, 60_000)]
        for (peer, now) in moments {
            nodes.peers[b.id] = peer
            hold.reconcile(nodes.soleVoterCheck, revision: 1, at: now)
            #expect(hold.stance == (peer == nil ? .serves : .waits))
        }
    }
}
