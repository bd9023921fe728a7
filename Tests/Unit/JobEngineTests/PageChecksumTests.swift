import CSQLite
import Cluster
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Damage to a sealed file is reported, and so is a write-ahead log that has gone since a crash.
final class PageChecksumTests {
    private let folder: String
    private let file: JobFile
    private var worker: JobDiskWorker?
    private var reports: [JobDiskWorker.Report] = []
    private var lastWrite: UInt64 = 0

    private static let pageBytes = 4_096

    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-pages-")
        file = JobFile(path: folder + "/jobs")
    }

    deinit { HostFile.removeFolder(folder) }

    /// An open file is left as a crash would leave it.
    private func open(_ purpose: JobOpening.Purpose = .resume) throws(JobStoreError) {
        worker = nil
        worker = try JobDiskWorker(TestJobStore.opening(file.path, purpose), JobStoreSettings())
    }

    private func work(_ item: JobDiskWorker.Item) { worker?.processItems([item]) { reports.append($0) } }

    private func tidy() { work(.order(.tasks([.tidy(time: nil)], commits: true))) }

    private func apply(_ bytes: [UInt8]) {
        lastWrite += 1
        let index = LogIndex(rawValue: lastWrite)
        var write = RaftWrite(number: lastWrite, committed: index)
        write.entries = [RaftEntry(index: index, term: .zero, .command(bytes))]
        work(.order(.tasks([.write(write)], commits: true)))
    }

    private func enqueue(_ count: Int) {
        let jobs = (0..<count).map { NewJob.make("refund", String(repeating: "x", count: $0 % 50 == 7 ? 9_000 : 40)) }
        apply(JobEntry(.enqueue(EnqueueRequest(queue: "q", jobs: jobs)), time: 1).bytes)
    }

    private func upgradeMachine() { apply(JobEntry.upgradeMachine(to: .safeDefaults)) }

    /// Leaves a closed file with 300 jobs.
    private func makeSealedFile() throws {
        try open(.found)
        upgradeMachine()
        enqueue(100)
        tidy()
        enqueue(200)
        work(.close(.keep))
    }

    /// Uses SQLite as any other program would.
    private func runForeign(_ text: String) {
        var connection: OpaquePointer?
        unsafe sqlite3_open(file.path, &connection)
        let code = unsafe sqlite3_exec(connection, text, nil, nil, nil)
        #expect(code == SQLITE_OK)
        unsafe sqlite3_close(connection)
    }

    private func contents() throws -> [UInt8] { try HostFile.contents(of: file.path, bytesMax: 1 << 26) }

    private func unsealedPages() throws -> Int {
        let bytes = try contents()
        return stride(from: Self.pageBytes, through: bytes.count, by: Self.pageBytes).count { end in
            bytes[end - 8..<end].allSatisfy { $0 == 0 } && bytes[end - Self.pageBytes..<end].contains { $0 != 0 }
        }
    }

    private func soundJobCount() throws -> Int {
        let database = try Database(file.path)
        #expect(try JobDamage(in: database).isEmpty)
        return try database.prepare("SELECT count(*) FROM jobs WHERE type = 'refund'").first { $0.int(0) } ?? 0
    }

    private var isSetAside: Bool {
        if case .ended(.setAside) = reports.last { true } else { false }
    }

    // MARK: Sealing

    @Test(arguments: [false, true]) func aFileIsSealedOnlyOnceNoEarlierReleaseCanOpenIt(isOld: Bool) throws {
        if isOld { runForeign("PRAGMA journal_mode = WAL") }
        try open(.found)
        enqueue(300)
        for _ in 0..<3 { tidy() }
        work(.close(.keep))
        #expect(try Database(file.path).canSeal == !isOld && !Database(file.path).isSealed)
        if !isOld { #expect(try unsealedPages() == contents().count / Self.pageBytes) }

        try open()
        upgradeMachine()
        // Another test may be compacting its file.
        for _ in 0..<100_000 where worker?.copy?.database.isSealed == false { tidy() }
        enqueue(300)
        work(.close(.keep))
        #expect(try unsealedPages() == 0 && soundJobCount() == 600)
    }

    @Test func aCrashWhileSealingLosesNothing() throws {
        try open(.found)
        upgradeMachine()
        enqueue(300)
        try worker?.copy?.database.checkpointWAL()
        try worker?.copy?.database.seal(bytes: 5 * Self.pageBytes)
        try open()
        #expect(worker?.copy?.database.isSealed == false)
        enqueue(300)
        tidy()
        work(.close(.keep))
        #expect(try unsealedPages() == 0 && soundJobCount() == 600)
    }

    @Test func aSealedFileSurvivesAnotherProgramThatReadsItAfterACrash() throws {
        try makeSealedFile()
        try open()
        tidy()
        enqueue(50)
        worker = nil
        runForeign("SELECT count(*) FROM jobs")
        #expect(try unsealedPages() > 0 && soundJobCount() == 350)
    }

    // MARK: Damage

    @Test(arguments: [false, true]) func aZeroedSectorOrAMisplacedPageFails(isMisplaced: Bool) throws {
        try makeSealedFile()
        var bytes = try contents()
        let size = Self.pageBytes
        let leaves = stride(from: size, to: bytes.count, by: size).filter { bytes[$0] == 13 && bytes[$0 + 4] > 10 }
        // The first leaves hold the schema, without which the file does not even open.
        let (first, second) = (leaves[leaves.count - 2], leaves[leaves.count - 1])
        if isMisplaced {
            bytes.replaceSubrange(first..<first + size, with: Array(bytes[second..<second + size]))
        } else {
            bytes.replaceSubrange(first + size - 512..<first + size, with: repeatElement(0, count: 512))
        }
        try HostFile.replace(file.path, with: bytes)
        let database = try Database(file.path)
        let free = try FreePages(in: database, fileBytes: bytes.count)
        let failure = #expect(throws: DatabaseError.self) { try database.verifyPages(bytes, at: 0, except: free) }
        #expect("\(String(describing: failure))".contains("page \(first / size + 1) fails its checksum"))
    }

    @Test(.optimisedOnly) func everyFlippedBitStopsABackupAndASalvageLosesNothing() throws {
        try makeSealedFile()
        let sound = try contents()
        #expect(try Database(file.path).number(of: "freelist_count") == 0)
        var random = SeededRandom(seed: 5)
        // The first is the bit that says that pages have room for checksums.
        for bit in [20 * 8 + 3] + (1..<200).map({ _ in Int.random(in: 0..<8 * sound.count, using: &random) }) {
            var bytes = sound
            bytes[bit / 8] ^= 1 << (bit % 8)
            file.remove()
            try HostFile.replace(file.path, with: bytes)
            #expect(throws: (any Error).self, "bit \(bit)") { try Database(self.file.path).verify() }

            if (try? open()) != nil {
                work(.readForBackup(ticket: 1, offset: 0))
                #expect(isSetAside, "bit \(bit)")
            }
            let damaged = JobFile(path: try #require(file.damaged, "bit \(bit)"))
            defer { damaged.remove() }
            guard bit % 8 == 3 else { continue }
            let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
            #expect(try salvage.lost == 0 && salvage.notes == [] && soundJobCount() == 300, "bit \(bit)")
        }
    }

    @Test func aSalvageDropsAPageThatItCannotMendAndNamesItsJobs() throws {
        try makeSealedFile()
        let before = try Database(file.path).prepare("SELECT id FROM jobs").all { JobID(rawValue: $0.uint(0)) }
        let select = "SELECT pageno FROM dbstat WHERE name = 'jobs' AND pagetype = 'leaf' LIMIT 1 OFFSET 1"
        let page = try #require(try Database(file.path).prepare(select).first { $0.int(0) })
        let index = try #require(try contents()[((page - 1) * Self.pageBytes)...].firstRange(of: "refund".utf8))
        try HostFile.overwrite(file.path, at: index.lowerBound, with: Array("charge".utf8))

        try open()
        work(.readPart(transfer: 1, offset: 0))
        #expect(isSetAside)
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        let after = try Database(file.path).prepare("SELECT id FROM jobs").all { JobID(rawValue: $0.uint(0)) }
        let gone = Set(before).subtracting(after).sorted()
        #expect((1..<100).contains(gone.count) && salvage.lost == gone.count)
        #expect(try soundJobCount() == after.count)
        #expect(salvage.notes.contains { $0.hasSuffix("gone: " + gone.map { "\($0)" }.joined(separator: " ")) })
    }

    // MARK: A missing write-ahead log

    @Test(arguments: [false, true]) func aLogThatIsMissingAfterACrashIsDamage(isPutBack: Bool) throws {
        try makeSealedFile()
        try open()
        tidy()
        enqueue(5)
        worker = nil
        HostFile.rename(file.walPath, to: folder + "/elsewhere")
        let cause = "jobs-wal is missing; if you have it, put it back first"
        #expect(throws: JobStoreError.setAside(file.path + ".damaged", cause: cause)) { try self.open() }

        if isPutBack { HostFile.rename(folder + "/elsewhere", to: file.walPath) }
        let salvage = try JobSalvage(file, TestJobStore.partition, of: 16)
        #expect(salvage.lacksLatest == !isPutBack && salvage.jobs == (isPutBack ? 305 : 300))
    }

    @Test func aLogThatIsMissingAfterACleanCloseIsNoLoss() throws {
        try makeSealedFile()
        HostFile.remove(file.walPath)
        try open()
        worker = nil
        #expect(try soundJobCount() == 300)
    }
}
