import Cluster
import JobEngine
import Raft
import Testing

private func member(_ name: String, life: UInt64 = 1) -> RaftMember {
    RaftMember(id: NodeID(name)!, uid: NodeUID(high: life, low: 0))
}

private let a = member("a")
private let b = member("b")
private let c = member("c")
private let partition = JobPartitionID(rawValue: 0)

/// Three voters, of which `a` leads and should.
private struct Reports {
    var owners: [RaftMember]
    var copies: [RaftMember: JobReport.Copy] = [:]
    var leaving: Set<RaftMember> = []
    var others: [NodeID: JobPeer] = [:]
    var favourite: NodeID?
    var mark: LagMark?
    var unheard: [RaftMember: [NodeID]] = [:]

    init(owners: [RaftMember] = [a, b, c]) {
        self.owners = owners
        for voter in owners {
            var copy = JobReport.Copy(logID: 7, .open)
            (copy.term, copy.members) = (Term(rawValue: 1), RaftMembers(voters: owners))
            (copy.isLeader, copy.isSettled) = (voter == a, voter == a)
            copies[voter] = copy
        }
    }

    mutating func setLast(_ index: UInt64, of member: RaftMember = a) {
        copies[member]?.last = LogPosition(index: LogIndex(rawValue: index), term: Term(rawValue: 1))
    }

    /// Notes the view, as each reconciliation does.
    mutating func reconcile() {
        var next = mark ?? LagMark()
        next.note(view)
        mark = next
    }

    /// Sets the mark as if the leader's log had ended at `index` a moment ago.
    mutating func setMark(_ index: UInt64) {
        var earlier = Reports()
        earlier.setLast(index)
        earlier.reconcile()
        mark = earlier.mark
    }

    var view: JobPartitionView {
        var peers = others
        for (member, copy) in copies {
            var report = JobReport()
            (report.revision, report.mayLead, report.copies) = (1, !leaving.contains(member), [partition: copy])
            report.notes.unheard = unheard[member] ?? []
            var rooms = WireWriter()
            JobDiskSpace.write(report.copies.compactMapValues(\.room), to: &rooms)
            let roomBytes = rooms.bytes
            var received = try? JobReport(reading: report.bytes.span)
            received?.copies[partition]?.room = try? JobDiskSpace.all(in: roomBytes.span)[partition]
            #expect(received == report)
            peers[member.id] = .linked(member.uid, report)
        }
        let manifest = JobManifest(id: 1, revision: 1, partitions: [JobManifest.Partition(logID: 7, founder: a)])
        return JobPartitionView(
            partition, manifest, owners: owners.map(\.id), favourite: favourite, mark: mark, peers: peers)
    }
}

struct JobPartitionViewTests {
    @Test func thePrimaryOfADatabaseIsPreferredWhileItCanLead() {
        var reports = Reports()
        reports.favourite = c.id
        #expect(reports.view.target.leader == c.id && reports.view.isMoving)
        reports.leaving = [c]
        #expect(reports.view.target.leader == a.id)
        reports.favourite = NodeID("elsewhere")
        #expect(reports.view.target.leader == a.id && !reports.view.isMoving)
    }

    @Test func aDrainCountsOnlyVotersThatStayAndKeepUp() {
        var reports = Reports()
        reports.leaving = [b]
        reports.copies[c]?.trouble = "its disk is nearly full"
        #expect(reports.view.drainObstacles(of: b).isEmpty)

        reports.copies[a]?.last = LogPosition(index: LogIndex(rawValue: 90), term: Term(rawValue: 1))
        reports.copies[a]?.behind = [0, 0, 5]
        reports.setMark(85)
        #expect(reports.view.drainObstacles(of: b).isEmpty, "under steady writes each copy lacks the newest entries")
        reports.setMark(86)
        #expect(reports.view.drainObstacles(of: b) == [.lagging(c.id)] && !reports.view.dependsOn(b))
        reports.leaving = [b, c]
        #expect(reports.view.drainObstacles(of: b) == [.leaving(c.id)])
        reports.copies[c] = nil
        #expect(reports.view.drainObstacles(of: b) == [.unavailable(c.id)])
    }

    /// The burst is younger than the mark, and the drained node knows more of it than the leader has reported.
    @Test func aCopyThatWasAwayLagsUntilItHasWhatItMissed() {
        var reports = Reports()
        reports.leaving = [b]
        reports.setMark(10)
        let returning = reports.copies.removeValue(forKey: c)
        reports.setLast(12)
        reports.setLast(210, of: b)
        reports.reconcile()

        reports.copies[c] = returning
        reports.setLast(250)
        for (match, obstacles) in [(10, [.lagging(c.id)]), (209, [.lagging(c.id)]), (210, [])]
            as [(UInt64, [DrainObstacle])]
        {
            reports.copies[a]?.behind = [0, 100, 250 - match]
            reports.reconcile()
            #expect(reports.view.drainObstacles(of: b) == obstacles && !reports.view.lags(b), "at \(match)")
        }
    }

    /// A restore or a recovery begins a shorter log, which may never reach the end of the old one.
    @Test func anAbsenceIsForgottenOnceTheMarkCoversIt() {
        var reports = Reports()
        reports.copies[c] = nil
        reports.setLast(5_000)
        reports.reconcile()

        var restored = Reports()
        restored.mark = reports.mark
        restored.setLast(30)
        for _ in 0..<5 {
            restored.reconcile()
            restored.mark?.tick()
        }
        #expect(restored.mark?.index(for: c.id) == 30)
    }

    @Test func aDrainWaitsWhileItsNodeIsTheOnlyRelay() {
        var reports = Reports()
        reports.leaving = [b]
        reports.unheard = [a: [c.id]]
        #expect(Set(reports.view.drainObstacles(of: b)) == [.soleRelay(a.id, c.id)])
        reports.others[NodeID("d")!] = .linked(NodeUID(high: 1, low: 0), JobReport())
        #expect(reports.view.drainObstacles(of: b).isEmpty)
    }

    @Test func requestsGoToTheLeaderOfTheHighestTerm() {
        var reports = Reports()
        #expect(reports.view.route == .leader(a.id) && reports.view.state == .ok && !reports.view.isMoving)
        reports.copies[b]?.isLeader = true
        reports.copies[b]?.term = Term(rawValue: 2)
        #expect(reports.view.route == .leader(b.id))
        reports.copies[b]?.logID = 6
        #expect(reports.view.route == .leader(a.id), "a leader of a log that was given up counts for nothing")
    }

    @Test func aLeaderKnowsHowFarBehindMembersAreOnceItHasHeardFromThem() {
        var reports = Reports()
        reports.copies[a]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 1))
        reports.copies[b] = nil
        for (count, expected) in [(4, 4), (9, nil)] as [(UInt64, UInt64?)] {
            let behind = reports.view.members.all.map { $0 == b ? count : 0 }
            reports.copies[a]?.behind = behind
            #expect(reports.view.behind(b) == expected)
            #expect(reports.view.behind(a) == 0)
        }
    }

    @Test func requestsWaitWhileAMajorityMayBeThere() {
        var reports = Reports()
        reports.copies[a] = nil
        #expect(reports.view.route == .awaited && reports.view.state == .atRisk)
        (reports.copies[b], reports.others[b.id]) = (nil, .awaited)
        #expect(reports.view.route == .awaited)
        reports.others[b.id] = .linked(member("b", life: 2).uid, JobReport())
        #expect(reports.view.route == .blocked(JobOutage(unreachable: [a.id], broken: [b.id])))
        #expect(reports.view.state == .noQuorum && reports.view.bestCopy == c.id)
    }

    @Test func aLeavingLeaderIsNeededOnlyWhileAnotherCouldLead() {
        var reports = Reports()
        reports.leaving = [a]
        #expect(reports.view.target.leader == b.id && reports.view.needs(a))
        reports.copies[b]?.trouble = "full"
        #expect(reports.view.target.leader == c.id)
        reports.leaving = [a, c]
        #expect(reports.view.target.leader == nil && !reports.view.needs(a) && !reports.view.needs(c))
    }

    @Test func aRemovedVoterIsNeededUntilItsRemovalIsCommitted() {
        var reports = Reports()
        reports.owners = [a]
        reports.copies[a]?.members = RaftMembers(voters: [a, c])
        reports.copies[a]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 1))
        reports.copies[a]?.isSettled = false
        #expect(reports.view.needs(b))
        reports.copies[a]?.isLeader = false
        #expect(reports.view.needs(b))
        reports.copies[a]?.isLeader = true
        reports.copies[a]?.isSettled = true
        #expect(!reports.view.needs(b))
    }

    @Test func aFileGoesOnlyOnceItsRemovalIsCommitted() {
        var reports = Reports()
        reports.owners = [a, b]
        #expect(reports.view.needs(c) && !reports.view.hasDropped(c))
        reports.copies[a]?.members = RaftMembers(voters: [a, b])
        reports.copies[a]?.isSettled = false
        #expect(!reports.view.hasDropped(c))
        reports.copies[a]?.isSettled = true
        #expect(reports.view.hasDropped(c))
        reports.copies[c]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 2))
        #expect(!reports.view.hasDropped(c), "that leader's report is out of date")
    }

    @Test func messagesOfCopiesAreReadWholeOrNotAtAll() throws {
        var part = SnapshotPart()
        (part.members, part.offset, part.bytes) = (RaftMembers(voters: [a], learners: [b]), 5, [1, 2, 3])
        let raft = RaftMessage(logID: 7, term: .zero, .timeoutNow)
        let acks: [CopyMessage] = [.ack(transfer: 3, .damaged), .repeated(transfer: 3, offset: 9)]
        for message in [CopyMessage.raft(raft), .noCopy(logID: 7), .part(part)] + acks {
            var writer = WireWriter()
            message.write(partition, to: &writer)
            let (once, twice) = (writer.bytes, writer.bytes + writer.bytes)
            #expect(try CopyMessage.all(in: twice.span).map(\.1) == [message, message])
            for length in 1..<once.count {
                #expect(throws: WireError.self) { try CopyMessage.all(in: once.span.extracting(0..<length)) }
            }
        }
    }
}

/// Unequal disks, and copies that are catching up.
struct JobDiskViewTests {
    enum Health: CaseIterable {
        case roomy, short, failed, lagging, away, old, oldAndShort

        var isOpen: Bool { self != .failed && self != .away }
        var hasRoom: Bool { [.roomy, .lagging, .old].contains(self) }
    }

    /// The first node leads, at index 1,000. The others lack a few entries, as they do under load.
    private func reports(_ healths: [Health]) -> Reports {
        var reports = Reports(owners: ["a", "b", "c", "d", "e"].prefix(healths.count).map { member($0) })
        let voters = healths.count == 2 ? [a] : reports.owners
        reports.setMark(900)
        for (member, health) in zip(reports.owners, healths) {
            var copy = reports.copies[member]!
            copy.members = RaftMembers(voters: voters, learners: reports.owners.filter { !voters.contains($0) })
            copy.last = LogPosition(index: LogIndex(rawValue: 1_000), term: Term(rawValue: 1))
            if member == a { copy.behind = [0] + healths.dropFirst().map { $0 == .lagging ? 101 : 100 } }
            copy.state = health == .failed ? .failed : .open
            copy.trouble = health.hasRoom ? nil : "the disk is full"
            let isMeasured = health != .old && health != .oldAndShort
            copy.room = isMeasured ? JobDiskSpace(fileBytes: 10, headroom: health.hasRoom ? 500 : 0) : nil
            copy.room?.hasError = health == .failed
            reports.copies[member] = health == .away ? nil : copy
        }
        return reports
    }

    @Test(arguments: [1, 2, 3, 5]) func additionsNeedRoomOnAMajorityAndNothingElse(count: Int) {
        var all: [[Health]] = [[.roomy], [.short]]
        for _ in 1..<count { all = all.flatMap { first in Health.allCases.map { first + [$0] } } }
        for healths in all {
            let view = reports(healths).view
            let hasOpenMajority = 2 * healths.count(where: \.isOpen) > count
            let hasRoomyMajority = 2 * healths.count(where: \.hasRoom) > count
            #expect((view.headroom != nil) == (count >= 3 && hasOpenMajority), "\(healths)")
            if let headroom = view.headroom { #expect((headroom >= 500) == hasRoomyMajority, "\(healths)") }
            #expect((view.state == .ok) == healths.allSatisfy { $0 == .roomy || $0 == .old }, "\(healths)")
        }
    }

    @Test func aLaggingCopyIsNamedAndChangesNeitherRouteNorTarget() {
        let (sound, lagging) = (reports([.roomy, .roomy, .roomy]).view, reports([.roomy, .lagging, .roomy]).view)
        #expect(lagging.trouble(of: b) == "it is catching up" && lagging.trouble(of: c) == nil)
        #expect(lagging.route == sound.route && lagging.target == sound.target && lagging.needs(c) == sound.needs(c))
    }

    @Test func onlyTheOneFullDiskThatCannotCatchUpIsOutgrown() {
        #expect(reports([.roomy, .failed, .roomy]).view.outgrown == b)
        for healths in [[.roomy, .short, .roomy], [.roomy, .lagging, .roomy], [.roomy, .failed, .away]] as [[Health]] {
            #expect(reports(healths).view.outgrown == nil)
        }
        var broken = reports([.roomy, .failed, .roomy])
        broken.copies[b]?.room = JobDiskSpace(fileBytes: 10, headroom: 500)
        broken.copies[b]?.room?.hasError = true
        var shortAndLagging = reports([.roomy, .short, .roomy])
        shortAndLagging.copies[a]?.behind = [0, 500, 0]
        #expect(shortAndLagging.view.outgrown == nil)
        #expect(broken.view.outgrown == nil)
    }

    /// A report is up to a tick old when it is judged, and followers are half a tick behind.
    @Test func steadyLoadNeverChangesTheState() {
        var reports = reports([.roomy, .roomy, .roomy])
        reports.setMark(900)
        for tick in 0..<20 as Range<UInt64> {
            reports.setLast(1_000 + 200 * tick)
            reports.reconcile()
            for isAfterTick in [false, true] {
                if isAfterTick { reports.mark?.tick() }
                #expect(reports.view.state == .ok)
            }
        }
        // The last index of tick 17. As a sum, it would be compared as an `AnyHashable`.
        #expect(reports.mark?.index(for: b.id) == 4_400)
    }
}
