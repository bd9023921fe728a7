import Cluster
import Raft
import TestSupport
import Testing

@testable import JobEngine

/// The small cores that watch a copy: its tables, its disk, its space, and its way to others.
struct CopyHealthTests {
    private let nodes = ["n1", "n2", "n3"].map { NodeID($0)! }
    private var members: [RaftMember] { nodes.map { RaftMember(id: $0, uid: NodeUID(high: 1, low: 1)) } }

    /// Returns the members that are told they differ, and whether the next round finds a dispute.
    private func compare(_ values: [UInt64]) throws -> (odd: [NodeID], isDisputed: Bool) {
        let group = RaftMembers(voters: members)
        let stored = RaftInitialState(members: [RaftMembersRecord(group, since: .zero)])
        let raft = RaftCore(own: members[0], logID: 1, stored: stored, seed: 1, at: 0)
        var comparison = StateComparison()
        let begun = comparison.begin(raft, at: 0)
        let probe = try #require(begun)
        let odd = zip(members, values).flatMap {
            comparison.compareChecksum(StateChecksum(probe, value: $1), from: $0, of: group)
        }
        _ = comparison.begin(raft, at: 10_000)
        return (odd.map(\.member.id), comparison.isDisputed)
    }

    @Test func onlyAMajorityCondemnsACopy() throws {
        #expect(try compare([1, 1, 1]) == ([], false))
        #expect(try compare([1, 2, 1]) == ([nodes[1]], false))
        #expect(try compare([2, 1, 1]) == ([nodes[0]], false))
        #expect(try compare([1, 2]) == ([], true))
        #expect(try compare([1, 2, 3]) == ([], true))
    }

    @Test func aDiskGetsMoreTimeForLargerJobsAndNoMoreThanItsLimit() {
        var (watch, large) = (DiskWatch(), JobStoreSettings())
        large.payloadMax = 64 << 20
        var write = RaftWrite(number: 1, committed: .zero)
        write.entries = [RaftEntry(index: .zero, term: .zero, .command(Array(repeating: 0, count: 64 << 20)))]
        watch.sent(write)
        for _ in 0..<4 { watch.tick() }
        #expect(watch.isHung(JobStoreSettings()) && !watch.isHung(large) && watch.isFull)
        watch.synced(write: 1)
        #expect(watch.isHung(JobStoreSettings()), "a batch of the ring says nothing about the database")
        watch.answered()
        #expect(!watch.isHung(JobStoreSettings()) && !watch.isFull)
    }

    @Test func logsShareAQuarterOfTheReserveOnATightDisk() {
        var settings = JobStoreSettings()
        (settings.diskReserve, settings.filesOpen) = (64 << 20, 16)
        #expect(JobSpace(free: 100 << 20, settings).walLimit == 1 << 20)
        #expect(JobSpace(free: 1 << 30, settings).walLimit == 16 << 20)
    }

    @Test func anOldFileIsCompactedOnlyIfThatIsWorthItAndFits() {
        let step = { (free: Int, used: Int) in
            JobSpace(free: free << 20, JobStoreSettings()).step(
                fileBytes: 1 << 30, usedBytes: used << 20, canShrink: false, idle: 0)
        }
        #expect([step(5_000, 100), step(5_000, 400), step(150, 100), step(200, 600)] == [.compact, nil, nil, nil])
    }

    @Test func anIdleFileKeepsFewerFreePages() {
        let step = { (file: Int, used: Int, canShrink: Bool, idle: Int) in
            JobSpace(free: 1 << 40, JobStoreSettings()).step(
                fileBytes: file << 20, usedBytes: used << 20, canShrink: canShrink, idle: idle)
        }
        #expect(step(9, 1, true, 5) == .shrink(8 << 20))
        #expect(step(9, 1, true, 4) == nil, "it is busy")
        #expect(step(2, 1, true, 5) == nil && step(100, 75, true, 5) == nil, "it keeps 1 MiB, or a quarter")
        #expect(step(9, 1, false, 5) == nil, "too little to rewrite a file for")
    }

    @Test func aSilentLinkIsBypassedUntilItIsHeardAgain() {
        var paths = JobPaths()
        let (far, relay, both) = (nodes[1], nodes[2], Array(nodes[1...]))
        _ = paths.choose(linked: Set(both), present: both, unheard: [relay: []])
        for _ in 0..<3 { paths.tick() }
        #expect(paths.choose(linked: Set(both), present: both, unheard: [relay: []]) == [], "this node stood still")
        paths.recordContact(relay)
        #expect(paths.choose(linked: Set(both), present: both, unheard: [relay: []]) == [far])
        #expect(paths.paths[far] == .through(relay))
        _ = paths.choose(linked: [relay], present: both, unheard: [relay: [far]])
        #expect(paths.paths[far] == nil)
        _ = paths.choose(linked: Set(both), present: both, unheard: [relay: []])
        #expect(paths.paths[far] == .direct)
    }

    @Test func newMessagesSurviveTheWire() throws {
        let checksum = StateChecksum(StateProbe(position: .zero, first: JobID(rawValue: 9)), value: 7)
        let messages: [CopyMessage] = [.probe(checksum.probe), .checksum(checksum), .differs(checksum)]
        var writer = WireWriter()
        for message in messages { message.write(TestJobStore.partition, to: &writer) }
        let bytes = writer.bytes
        #expect(try CopyMessage.all(in: bytes.span).map(\.1) == messages)
        var (report, notes) = (JobReport(), JobReport.Notes())
        (notes.use, notes.isRestoring, notes.unheard, notes.notices) = (.used, true, nodes, ["ü"])
        (report.notes, report.copies[TestJobStore.partition]) = (notes, JobReport.Copy(logID: 3, .open))
        let reported = report.bytes
        #expect(try JobReport(reading: reported.span) == report)
    }

    @Test func aCopyThatIsAheadOfItsLogBreaksAnInvariant() throws {
        let stored = RaftInitialState(members: [RaftMembersRecord(RaftMembers(voters: members), since: .zero)])
        let raft = RaftCore(own: members[0], logID: 1, stored: stored, seed: 1, at: 0)
        var status = JobDatabaseStatus()
        try JobReplica(raft, status, JobStoreSettings()).checkInvariants()
        status.applied = LogIndex(rawValue: 1)
        #expect(throws: BrokenInvariant("only committed entries are applied")) {
            try JobReplica(raft, status, JobStoreSettings()).checkInvariants()
        }
    }
}
