import Cluster
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The disk thread's part of a store, driven by hand.
final class JobDiskWorkerTests {
    private let folder: String
    private let file: JobFile
    private var storage: JobDiskWorker?
    private var reports: [JobDiskWorker.Report] = []
    private var lastWrite: UInt64 = 0

    private static let pair = RaftMembers(
        voters: ["n1", "n2"].map { RaftMember(id: NodeID($0)!, uid: NodeUID(high: 1, low: 1)) })

    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-storage-")
        file = JobFile(path: folder + "/jobs")
        try open(.found)
        tidy()
    }

    deinit { HostFile.removeFolder(folder) }

    /// An open file is left as a crash would leave it.
    private func open(_ purpose: JobOpening.Purpose = .resume) throws(JobStoreError) {
        storage = nil
        storage = try JobDiskWorker(TestJobStore.opening(file.path, purpose), JobStoreSettings())
    }

    private func work(_ item: JobDiskWorker.Item) { storage?.processItems([item]) { reports.append($0) } }

    private func tidy() { work(.order(.tasks([.tidy(time: nil)], commits: true))) }

    private func checkpoint() {
        #expect(throws: Never.self) { try file.makeRedoLogDraft() }
        work(.order(.checkpoint(RedoCheckpoint(generation: 9, write: lastWrite))))
    }

    private func apply(_ content: RaftContent) {
        lastWrite += 1
        let index = LogIndex(rawValue: lastWrite)
        var write = RaftWrite(number: lastWrite, committed: index)
        write.entries = [RaftEntry(index: index, term: .zero, content)]
        work(.order(.tasks([.write(write)], commits: true)))
    }

    private func enqueue() {
        apply(.command(JobEntry(.enqueue(EnqueueRequest(queue: "q", jobs: [.make()])), time: 1).bytes))
    }

    private func databaseBytes() throws -> [UInt8] { try HostFile.contents(of: file.path, bytesMax: 1 << 20) }

    private func copyWithoutLog() throws -> JobDatabase {
        let copy = JobFile(path: folder + "/copy")
        copy.remove()
        try HostFile.replace(copy.path, with: try databaseBytes())
        return try JobDatabase(try Database(copy.path), TestJobStore.partition)
    }

    @Test(arguments: [true, false]) func aDraftOutlastsNeitherACrashNorAClose(crashes: Bool) throws {
        try file.makeRedoLogDraft()
        #expect(try StoredFile(file.redoLog + ".new").count == RedoLimits().redoLogBytes)
        if crashes { try open() } else { work(.close(.keep)) }
        #expect(HostFile.isMissing(file.redoLog + ".new"))
    }

    /// Job rule: log compaction. The file has about 200 KB each of jobs and of log, and a share of 20 KB.
    @Test(arguments: [(20_000, 0...20_000), (120_000, 50_000...120_000), (1 << 20, 190_000...250_000)])
    func aShortDiskKeepsAsMuchLogAsDataIfItHasRoom(room: Int, kept: ClosedRange<Int>) throws {
        apply(.members(Self.pair))
        let job = NewJob.make { $0.payload = [UInt8](repeating: 49, count: 10_000) }
        for _ in 0..<20 { apply(.command(JobEntry(.enqueue(EnqueueRequest(queue: "q", jobs: [job])), time: 1).bytes)) }
        checkpoint()
        let copy = try copyWithoutLog()
        (copy.logShare, copy.logRoom) = (20_000, room)
        _ = try copy.stage([.tidy(time: nil)])
        #expect(kept.contains(copy.log.bytes))
    }

    // MARK: Checkpoints

    @Test func aCheckpointIsInTheDatabaseBeforeItsRedoLogIsUsed() throws {
        checkpoint()
        #expect(try copyWithoutLog().storedCheckpoint?.generation == 9)
    }

    @Test func theLogThatACrashLeftMovesIntoTheDatabase() throws {
        enqueue()
        #expect(try !copyWithoutLog().status().isUsed)
        try open()
        tidy()
        #expect(try copyWithoutLog().status().isUsed)
    }

    @Test func aChangeOfMembersReachesTheDatabaseAtOnce() throws {
        apply(.members(Self.pair))
        #expect(try copyWithoutLog().log.state.members.members == Self.pair)
    }

    @Test func aChangeOfMembersDuringASnapshotWaitsForItsEnd() throws {
        work(.readPart(transfer: 1, offset: 0))
        let frozen = try databaseBytes()
        apply(.members(Self.pair))
        tidy()
        #expect(try databaseBytes() == frozen)

        work(.thaw)
        tidy()
        #expect(try copyWithoutLog().log.state.members.members == Self.pair)
    }

    @Test func aCheckpointStaysDueOnAFullDisk() throws {
        enqueue()
        try open()
        DiskFaults.during(DiskFaults(folder: folder, isFull: true), tidy)
        #expect(try !copyWithoutLog().status().isUsed)
        tidy()
        #expect(try copyWithoutLog().status().isUsed)
    }

    @Test func aFullDiskRefusesABackupAndTheFileStaysOpen() {
        enqueue()
        DiskFaults.during(DiskFaults(folder: folder, isFull: true)) { work(.readForBackup(ticket: 1, offset: 0)) }
        work(.readForBackup(ticket: 2, offset: 0))
        let answers = reports.compactMap { if case .answer(_, let answer) = $0 { answer } else { nil } }
        #expect(answers.map { $0 == .refused(.storageFull) } == [true, false])
    }

    @Test func anUnreadableRestoredFileFoundsNoEmptyLog() throws {
        try HostFile.replace(file.restored.path, with: Array(repeating: 1, count: 4_096))
        #expect(throws: JobStoreError.self) { try open(.found) }
        #expect(file.damaged == nil)
    }

    @Test func theNewestDamagedFileHasTheHighestNumber() throws {
        try HostFile.replace(file.path + ".damaged-3", with: [])
        #expect(file.setAside(as: .damaged) == file.path + ".damaged-4")
        #expect(file.damaged == file.path + ".damaged-4")
    }

    // MARK: Files that vanish

    private var vanished: [String] { reports.compactMap { if case .vanished(let path) = $0 { path } else { nil } } }

    @Test(arguments: ["-wal", "-redo"]) func aLogThatVanishesLosesNothing(ending: String) throws {
        checkpoint()
        enqueue()
        tidy()
        HostFile.remove(file.path + ending)
        tidy()
        #expect(vanished == [file.path + ending])

        work(.close(.keep))
        try open()
        #expect(storage?.status.isUsed == true && file.damaged == nil)
    }

    @Test(arguments: [["-wal"], ["", "-wal"]]) func anOlderCopyInAFilesPlaceLosesNoJob(endings: [String]) throws {
        enqueue()
        for path in endings.map({ file.path + $0 }) {
            try HostFile.replace(path, with: try HostFile.contents(of: path, bytesMax: 1 << 20))
        }
        enqueue()
        tidy()
        #expect(vanished == [file.path + endings[0]])

        work(.close(.keep))
        if endings.count == 2 { _ = try JobSalvage(file, TestJobStore.partition, of: 16) }
        #expect(try JobMachine(try Database(file.path), TestJobStore.partition).queues.rows[0][.ready] == 2)
    }

    @Test func aDatabaseThatVanishesIsKeptForASalvage() throws {
        enqueue()
        file.remove()
        tidy()
        #expect(vanished == [file.path])

        work(.close(.keep))
        #expect(throws: JobStoreError.setAside(file.path + ".damaged")) { try open() }
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        #expect(salvage.jobs == 1 && !salvage.lacksLatest)
    }

    @Test(arguments: [true, false]) func aDatabaseThatCannotTakeInItsVanishedLogIsSetAside(isClosing: Bool) throws {
        enqueue()
        HostFile.remove(file.walPath)
        DiskFaults.during(DiskFaults(folder: folder, isFull: true)) {
            if isClosing { work(.close(.keep)) } else { enqueue() }
        }
        #expect(throws: JobStoreError.setAside(file.path + ".damaged")) { try open() }
        #expect(try JobSalvage(file, TestJobStore.partition, of: 16).lacksLatest)
    }
}
