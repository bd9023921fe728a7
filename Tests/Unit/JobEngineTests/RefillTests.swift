import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine
@testable import Raft

/// A leader sends a member that lacks much a small snapshot, or entries if those are smaller.
final class RefillTests {
    private let folder: String
    private let file: JobFile
    private var worker: JobDiskWorker?
    private var last = LogIndex.zero

    private static let members = ["n1", "n2"].map { RaftMember(id: NodeID($0)!, uid: NodeUID(high: 1, low: 1)) }
    /// Their pages need three trunks of the free list.
    private static let entryMiB = 10

    /// A file of one job and of large entries that changed nothing.
    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-refill-")
        file = JobFile(path: folder + "/jobs")
        worker = try JobDiskWorker(TestJobStore.opening(file.path, .found), JobStoreSettings())
        apply(.members(RaftMembers(voters: Self.members)))
        apply(.command(JobEntry(.enqueue(EnqueueRequest(queue: "q", jobs: [.make()])), time: 1).bytes))
        for _ in 0..<Self.entryMiB { apply(.command([JobEntry.format, 1] + repeatElement(7, count: 1 << 20))) }
    }

    deinit { HostFile.removeFolder(folder) }

    @discardableResult
    private func work(_ item: JobDiskWorker.Item) -> [JobDiskWorker.Report] {
        var reports: [JobDiskWorker.Report] = []
        worker?.processItems([item]) { reports.append($0) }
        return reports
    }

    private func apply(_ content: RaftContent) {
        last = last.next
        var write = RaftWrite(number: last.rawValue, committed: last)
        write.entries = [RaftEntry(index: last, term: .zero, content)]
        work(.order(.tasks([.write(write)], commits: true)))
    }

    private func trim(through index: LogIndex) {
        while case .trimmed(_, _, hasMore: true) = work(.trim(transfer: 1, through: index)).last {}
    }

    private func fetch(from first: UInt64, allowsSnapshot: Bool = false) -> Int? {
        let fetch = RaftFetch(member: Self.members[1], first: LogIndex(rawValue: first), last: last, bytesMax: 1)
        for case .staged(let results) in work(
            .order(.tasks([.fetch(fetch, allowsSnapshot: allowsSnapshot)], commits: true)))
        {
            return results.fetched.first?.entries.count
        }
        return nil
    }

    /// Sends the file through the codec to a receiver, which checks it. Returns the bytes on the wire.
    private func transfer() throws -> Int {
        let receiver = IncomingSnapshot(of: JobFile(path: folder + "/other"), TestJobStore.partition)
        var offset: UInt64 = 0
        var wireBytes = 0
        while true {
            guard case .part(var part) = work(.readPart(transfer: 1, offset: offset)).last else { return 0 }
            part.logID = TestJobStore.opening(nil, .found).logID
            var writer = WireWriter()
            CopyMessage.part(part).write(TestJobStore.partition, to: &writer)
            let wire = writer.bytes
            let isUnchanged = try CopyMessage.all(in: wire.span).map(\.1) == [.part(part)]
            try #require(isUnchanged)

            try receiver.append(part)
            wireBytes += wire.count
            offset += UInt64(part.bytes.count)
            guard part.isLast else { continue }
            try receiver.install(hardState: RaftHardState(term: .zero))
            let copy = try JobMachine(try Database(folder + "/other"), TestJobStore.partition)
            #expect(copy.queues.rows[0][.ready] == 1)
            return wireBytes
        }
    }

    @Test func aFileWithSeveralTrunksArrivesSoundWithoutItsEntriesAndFreePages() throws {
        trim(through: last)
        #expect(try (1..<256 << 10).contains(transfer()))
    }

    @Test func freePagesTakeNoSpaceAtTheReceiverAndDoNotCountAsRoom() throws {
        trim(through: last)
        _ = try transfer()
        let status = try #require(HostFile.status(of: folder + "/other"))
        #expect(status.byteCount > Self.entryMiB << 20 && status.byteCount - status.holeBytes < 1 << 20)

        worker = try JobDiskWorker(TestJobStore.opening(folder + "/other", .resume), JobStoreSettings())
        let spare = work(.order(.tasks([.tidy(time: nil)], commits: true))).compactMap { report in
            if case .done(_, _, let statistics) = report { statistics.spareBytes } else { nil }
        }
        #expect(spare.count == 1 && spare[0] < 1 << 20)
    }

    @Test func entriesThatAnotherFollowerLacksStay() {
        trim(through: LogIndex(rawValue: 5))
        #expect([fetch(from: 5), fetch(from: 6)] == [0, 1])
    }

    @Test func aFrozenFileKeepsItsEntries() {
        work(.readForBackup(ticket: 1, offset: 0))
        trim(through: last)
        #expect(fetch(from: 1) == 1)
    }

    @Test func aFewEntriesStayForAMemberThatIsBrieflyAway() {
        trim(through: last)
        apply(.none)
        trim(through: last)
        #expect(fetch(from: last.rawValue) == 1)
    }

    enum Damage: CaseIterable {
        case trunkNamesItself, leafIsInUse, leafIsBeyondTheFile, countIsHuge
    }

    @Test(arguments: Damage.allCases) func theReceiverRefusesADamagedFreeList(damage: Damage) throws {
        trim(through: last)
        work(.readPart(transfer: 1, offset: 0))
        work(.close(.keep))
        var bytes = try HostFile.contents(of: file.path, bytesMax: 32 << 20)
        let trunk = (bytes[32..<36].reduce(0) { $0 << 8 | Int($1) } - 1) * 4_096
        switch damage {
        case .trunkNamesItself: bytes[trunk..<trunk + 4] = bytes[32..<36]
        case .leafIsInUse: bytes[trunk + 8..<trunk + 12] = [0, 0, 0, 3]
        case .leafIsBeyondTheFile: bytes[trunk + 8..<trunk + 12] = [9, 0, 0, 0]
        case .countIsHuge: bytes[trunk + 4..<trunk + 8] = [255, 255, 255, 255]
        }
        try HostFile.replace(file.path, with: bytes)
        worker = try JobDiskWorker(TestJobStore.opening(file.path, .resume), JobStoreSettings())

        let failure = #expect(throws: JobStoreError.self) { try self.transfer() }
        #expect(failure?.isDamage == true)
    }

    // MARK: Entries or a snapshot

    @Test func aSnapshotReplacesOnlyEntriesThatAreMuchLarger() {
        #expect(fetch(from: 1, allowsSnapshot: true) == 0)
        #expect(fetch(from: 1, allowsSnapshot: false) == 1)
        #expect(fetch(from: 6, allowsSnapshot: true) == 1)
    }

    @Test func aMemberGetsOneSuchSnapshotInTenMinutes() {
        var choice = CatchUpChoice()
        func allows(_ member: Int, at seconds: UInt64) -> Bool {
            choice.noteFetch(for: Self.members[member], at: .zero + .seconds(seconds))
        }
        #expect([allows(0, at: 0), allows(0, at: 1), allows(0, at: 5)] == [true, false, true])

        choice.noteSnapshot(for: Self.members[0], at: .zero + .seconds(5))
        #expect([allows(0, at: 604), allows(1, at: 604), allows(0, at: 605)] == [false, true, true])
    }
}
