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
    var homes = [a, b, c]
    var copies: [RaftMember: JobReport.Copy] = [:]
    var leaving: Set<RaftMember> = []
    var others: [NodeID: JobPeer] = [:]
    var favourite: NodeID?

    init() {
        for voter in homes {
            var copy = JobReport.Copy(logID: 7, .open)
            (copy.term, copy.members) = (Term(rawValue: 1), RaftMembers(voters: homes))
            (copy.isLeader, copy.isSettled) = (voter == a, voter == a)
            copies[voter] = copy
        }
    }

    var group: JobPartitionView {
        var peers = others
        for (member, copy) in copies {
            var report = JobReport()
            (report.revision, report.mayLead, report.copies) = (1, !leaving.contains(member), [partition: copy])
            #expect((try? JobReport(reading: report.bytes.span)) == report)
            peers[member.id] = .linked(member.uid, report)
        }
        let manifest = JobManifest(id: 1, revision: 1, partitions: [JobManifest.Partition(logID: 7, founder: a)])
        return JobPartitionView(partition, manifest, homes: homes.map(\.id), favourite: favourite, peers: peers)
    }
}

struct JobPartitionViewTests {
    @Test func thePrimaryOfADatabaseIsPreferredWhileItCanLead() {
        var reports = Reports()
        reports.favourite = c.id
        #expect(reports.group.target.leader == c.id && reports.group.isMoving)
        reports.leaving = [c]
        #expect(reports.group.target.leader == a.id)
        reports.favourite = NodeID("elsewhere")
        #expect(reports.group.target.leader == a.id && !reports.group.isMoving)
    }

    @Test func requestsGoToTheLeaderOfTheHighestTerm() {
        var reports = Reports()
        #expect(reports.group.route == .leader(a.id) && reports.group.state == .ok && !reports.group.isMoving)
        reports.copies[b]?.isLeader = true
        reports.copies[b]?.term = Term(rawValue: 2)
        #expect(reports.group.route == .leader(b.id))
        reports.copies[b]?.logID = 6
        #expect(reports.group.route == .leader(a.id), "a leader of a log that was given up counts for nothing")
    }

    @Test func aLeaderKnowsHowFarBehindMembersAreOnceItHasHeardFromThem() {
        var reports = Reports()
        reports.copies[a]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 1))
        reports.copies[b] = nil
        for (count, expected) in [(4, 4), (9, nil)] as [(UInt64, UInt64?)] {
            let behind = reports.group.members.all.map { $0 == b ? count : 0 }
            reports.copies[a]?.behind = behind
            #expect(reports.group.behind(b) == expected)
            #expect(reports.group.behind(a) == 0)
        }
    }

    @Test func requestsWaitWhileAMajorityMayBeThere() {
        var reports = Reports()
        reports.copies[a] = nil
        #expect(reports.group.route == .awaited && reports.group.state == .atRisk)
        (reports.copies[b], reports.others[b.id]) = (nil, .awaited)
        #expect(reports.group.route == .awaited)
        reports.others[b.id] = .linked(member("b", life: 2).uid, JobReport())
        #expect(reports.group.route == .blocked(JobOutage(unreachable: [a.id], broken: [b.id])))
        #expect(reports.group.state == .noQuorum && reports.group.bestCopy == c.id)
    }

    @Test func aLeavingLeaderIsNeededOnlyWhileAnotherCouldLead() {
        var reports = Reports()
        reports.leaving = [a]
        #expect(reports.group.target.leader == b.id && reports.group.needs(a))
        reports.copies[b]?.trouble = "full"
        #expect(reports.group.target.leader == c.id)
        reports.leaving = [a, c]
        #expect(reports.group.target.leader == nil && !reports.group.needs(a) && !reports.group.needs(c))
    }

    @Test func aRemovedVoterIsNeededUntilItsRemovalIsCommitted() {
        var reports = Reports()
        reports.homes = [a]
        reports.copies[a]?.members = RaftMembers(voters: [a, c])
        reports.copies[a]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 1))
        reports.copies[a]?.isSettled = false
        #expect(reports.group.needs(b))
        reports.copies[a]?.isLeader = false
        #expect(reports.group.needs(b))
        reports.copies[a]?.isLeader = true
        reports.copies[a]?.isSettled = true
        #expect(!reports.group.needs(b))
    }

    @Test func aFileGoesOnlyOnceItsRemovalIsCommitted() {
        var reports = Reports()
        reports.homes = [a, b]
        #expect(reports.group.needs(c) && !reports.group.hasDropped(c))
        reports.copies[a]?.members = RaftMembers(voters: [a, b])
        reports.copies[a]?.isSettled = false
        #expect(!reports.group.hasDropped(c))
        reports.copies[a]?.isSettled = true
        #expect(reports.group.hasDropped(c))
        reports.copies[c]?.last = LogPosition(index: LogIndex(rawValue: 9), term: Term(rawValue: 2))
        #expect(!reports.group.hasDropped(c), "that leader's report is out of date")
    }

    @Test func messagesOfCopiesAreReadWholeOrNotAtAll() throws {
        var part = SnapshotPart()
        (part.members, part.offset, part.bytes) = (RaftMembers(voters: [a], learners: [b]), 5, [1, 2, 3])
        let raft = RaftMessage(logID: 7, term: .zero, .timeoutNow)
        for message in [CopyMessage.raft(raft), .noCopy(logID: 7), .part(part), .receipt(transfer: 3, .damaged)] {
            var writer = WireWriter()
            message.write(partition, to: &writer)
            let (once, twice) = (writer.bytes, writer.bytes + writer.bytes)
            #expect(try CopyMessage.all(in: twice.span).map(\.1) == [message, message])
            for length in 1..<once.count {
                #expect(throws: WireFault.self) { try CopyMessage.all(in: once.span.extracting(0..<length)) }
            }
        }
    }
}
