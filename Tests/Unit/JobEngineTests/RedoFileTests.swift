import Cluster
import Foundation
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A crashed copy on a real disk, with three jobs in its database and three more only in its redo log.
final class RedoFileTests {
    private let folder: String
    private let file: JobFile
    private var copy: JobDatabase?
    private let redoLog: SyncedFile
    private var lastWrite: UInt64 = 0

    private static let enqueue = JobCommand.enqueue(EnqueueRequest(queue: "q", jobs: [.make()]))

    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-redo-")
        file = JobFile(path: folder + "/jobs")
        copy = try TestJobStore.opening(file.path, .found).open(JobStoreSettings())
        try file.makeRedoLogDraft()
        redoLog = try file.makeRedoLog(of: 9)
        try copy?.stage(redoCheckpoint: RedoCheckpoint(generation: 9, write: 0))
        for number in 1...6 {
            try write(JobEntry(Self.enqueue, time: 1).bytes)
            if number == 3 { try copy?.commit() }
        }
    }

    deinit { HostFile.removeFolder(folder) }

    /// Each write has the block of its number.
    private func write(_ bytes: [UInt8]) throws {
        lastWrite += 1
        let index = copy!.log.state.applied.index.next
        var (write, writer) = (RaftWrite(number: lastWrite, committed: index), WireWriter())
        (write.entries, write.isForMachineAlone) = ([RaftEntry(index: index, term: .zero, .command(bytes))], true)
        RedoCodec.append(write, to: &writer)
        try redoLog.write(RedoCodec.batch(writer.bytes, generation: 9), at: Int(lastWrite) * 4_096)
        _ = try copy?.stage([.write(write)])
    }

    private func flipByte(inBlock block: Int) throws {
        let offset = block * 4_096 + 25
        try HostFile.overwrite(file.redoLog, at: offset, with: [try file.readRedoLog()[offset] ^ 1])
    }

    private func jobsAfterCrash(_ purpose: JobOpening.Purpose = .resume) throws(JobStoreError) -> Int? {
        copy = nil
        copy = try TestJobStore.opening(file.path, purpose).open(JobStoreSettings())
        return copy?.machine.queues.rows[0][.ready]
    }

    private var version: Int? { try? copy?.database.number(of: "user_version") }

    @Test(arguments: [(2, 6), (6, 5), (7, 6)])
    func aTornLastBatchAndAnythingUpToTheMarkAreNoDamage(block: Int, jobs: Int) throws {
        try flipByte(inBlock: block)
        #expect(try jobsAfterCrash() == jobs && version == 9)
    }

    @Test(arguments: [("missing", 3), ("short", 4), ("header", 6), ("generation", 6), ("gap", 4)])
    func damageIsReportedAndASalvageReplaysUpToIt(damage: String, jobs: Int) throws {
        switch damage {
        case "missing": HostFile.remove(file.redoLog)
        case "short": try HostFile.replace(file.redoLog, with: Array(try file.readRedoLog().prefix(5 * 4_096)))
        case "header": try flipByte(inBlock: 0)
        case "generation": try redoLog.write(RedoBatch.header(of: 10).bytes, at: 0)
        default: try flipByte(inBlock: 5)
        }
        let failure = #expect(throws: JobStoreError.self) { try jobsAfterCrash() }
        #expect(failure?.isDamage == true)
        let damaged = URL(filePath: file.setAside(as: .damaged))
        let (before, salvage) = (try Data(contentsOf: damaged), try JobSalvage(file, TestJobStore.partition, of: 16))
        #expect(salvage.jobs == jobs && salvage.lacksLatest)
        #expect(try jobsAfterCrash(.found) == jobs && version == 9 && Data(contentsOf: damaged) == before)
    }

    @Test func aSalvageFindsTheLogAndTheRedoLogOfADatabaseThatWasRenamedAlone() throws {
        copy = nil
        HostFile.rename(file.path, to: file.path + ".damaged")
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        #expect(salvage.jobs == 6 && !salvage.lacksLatest)
    }

    @Test func aJobWhoseStepASalvageCannotReplayLosesItsPayload() throws {
        try copy?.commit()
        let ids = try copy!.database.prepare("SELECT id FROM jobs ORDER BY id").all { JobID(rawValue: $0.uint(0)) }
        try write(JobEntry(.cancel(ids[0])).bytes)
        try write(JobEntry(.lease(LeaseRequest(queues: ["q"]))).bytes)
        let token = try copy!.machine.namedJob(ids[1]).token
        try write(JobEntry(.step(StepRequest(id: ids[1], name: "charge", .save(token, result: nil)))).bytes)
        copy = nil
        try Database(file.setAside(as: .damaged)).execute("DELETE FROM jobs WHERE id = \(ids[0].rawValue)")
        #expect(try JobSalvage(file, TestJobStore.partition, of: 16).lacksLatest)
        #expect(try jobsAfterCrash(.found) == 4 && copy?.machine.tables.payload(of: ids[1]) == nil)
    }

    @Test func aRedoLogThatCannotBeReadIsTriedAgain() throws {
        HostFile.rename(file.redoLog, to: folder + "/away")
        try HostFile.makeFolder(file.redoLog)
        let failure = #expect(throws: JobStoreError.self) { try jobsAfterCrash() }
        HostFile.removeFolder(file.redoLog)
        HostFile.rename(folder + "/away", to: file.redoLog)
        #expect(try failure?.isDamage == false && jobsAfterCrash() == 6)
    }

    @Test func aRedoLogThatCannotBeReadDoesNotStopASalvage() throws {
        copy = nil
        HostFile.remove(file.redoLog)
        try HostFile.makeFolder(file.redoLog)
        _ = file.setAside(as: .damaged)
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        #expect(salvage.jobs == 3 && salvage.lacksLatest)
    }

    @Test func aMissingRedoLogIsNamedAndASalvageUsesItOnceItIsBack() throws {
        HostFile.rename(file.redoLog, to: folder + "/away")
        let failure = try #require(throws: JobStoreError.self) { try jobsAfterCrash() }
        #expect(file.setAsideIfDamaged(failure).description.contains("jobs-redo is missing"))
        HostFile.rename(folder + "/away", to: file.redoLog)
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        #expect(salvage.jobs == 6 && !salvage.lacksLatest)
    }

    @Test(arguments: [0, 1]) func anEmptiedDatabaseKeepsItsLogs(bytesLeft: Int) throws {
        copy = nil
        let logs = { (file: JobFile) in
            try [file.walPath, file.redoLog].map { try Data(contentsOf: URL(filePath: $0)) }
        }
        let before = try logs(file)
        try HostFile.truncate(file.path, to: bytesLeft)

        let failure = try #require(throws: JobStoreError.self) { try jobsAfterCrash() }
        _ = file.setAsideIfDamaged(failure)
        #expect(throws: failure) { try JobSalvage(file, TestJobStore.partition, of: 16) }
        #expect(try logs(JobFile(path: file.path + ".damaged")) == before)
    }

    @Test func aCheckpointWithNothingBehindItGoesWithTheFirstCommit() throws {
        try copy?.commit()
        #expect(try jobsAfterCrash() == 6 && version == 109)
        try write(JobEntry(Self.enqueue, time: 1).bytes)
        try copy?.commit()
        #expect(version == 9 && copy?.storedCheckpoint == nil)
    }

    @Test(arguments: [true, false]) func newTablesKeepTheCheckpoint(areCommitted: Bool) throws {
        try write(JobEntry.upgradeMachine(to: .fairTurns))
        if areCommitted { try copy?.commit() }
        #expect(version == 110)
        try write(JobEntry(Self.enqueue, time: 1).bytes)
        #expect(try jobsAfterCrash() == 7 && version == 10)
    }
}
