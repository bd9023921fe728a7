import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The logs are written by SQLite itself.
final class WALScannerTests {
    private let folder: String
    private let file: JobFile
    private var database: Database?

    private static let frameBytes = 4_120
    private static let sectorBytes = 512

    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-wal-")
        file = JobFile(path: folder + "/jobs")
        database = try Database(file.path)
        try database?.execute("CREATE TABLE counter (n); INSERT INTO counter VALUES (0); CREATE TABLE blobs (bytes);")
        try database?.checkpointWAL(emptiesWAL: true)
    }

    deinit { HostFile.removeFolder(folder) }

    private func readLog() throws -> [UInt8] { try HostFile.contents(of: file.walPath, bytesMax: 1 << 20) }

    /// Each transaction is a single frame.
    private func commitFrames(_ count: Int) throws -> [UInt8] {
        for _ in 0..<count { try database?.execute("UPDATE counter SET n = n + 1") }
        return try readLog()
    }

    private func commitSeveralPages() throws -> [UInt8] {
        try database?.execute("INSERT INTO blobs VALUES (randomblob(12000))")
        return try readLog()
    }

    private func scan(_ log: [UInt8]) -> WALScanner {
        var scanner = WALScanner(header: log.span)
        for offset in stride(from: 32, through: log.count - Self.frameBytes, by: Self.frameBytes) {
            scanner.scan(frame: log.span.extracting(offset..<offset + Self.frameBytes))
        }
        return scanner
    }

    @Test func aBadBitInAnyFieldOfTheHeaderOrOfAnEarlyFrameIsDamage() throws {
        let log = try commitFrames(4)
        #expect(!scan(log).isDamaged && scan(log).validBytes == log.count)
        for index in Array(0..<60) + [32 + Self.frameBytes - 1] {
            var harmed = log
            harmed[index] ^= 1
            #expect(scan(harmed).isDamaged, "byte \(index)")
        }
    }

    @Test func framesFromBeforeACheckpointAreNeitherValidNorDamage() throws {
        _ = try commitFrames(8)
        try database?.checkpointWAL()
        let found = scan(try commitFrames(2))
        #expect(!found.isDamaged && found.validBytes == 32 + 2 * Self.frameBytes)
    }

    /// The torn transaction overwrites old commits. A sector ends in the header of frame 41, after its commit field.
    @Test(.optimisedOnly, arguments: [1, 19, 39, 41]) func noPowerCutLooksLikeDamage(soundFrames: Int) throws {
        _ = try commitFrames(60)
        try database?.checkpointWAL()
        let before = try commitFrames(soundFrames)
        let after = try commitSeveralPages()
        let sectors = stride(from: 0, to: after.count, by: Self.sectorBytes)
            .map { $0..<min($0 + Self.sectorBytes, after.count) }.filter { before[$0] != after[$0] }
        var random = SeededRandom(seed: UInt64(soundFrames))
        let subsets = (0..<100).map { _ in sectors.filter { _ in Int.random(in: 0..<8, using: &random) == 0 } }

        for lost in sectors.map({ [$0] }) + subsets where !lost.isEmpty {
            var torn = after
            for sector in lost { torn[sector] = before[sector] }
            let found = scan(torn)
            #expect(!found.isDamaged && found.validBytes == 32 + soundFrames * Self.frameBytes, "without \(lost)")
        }
    }

    @Test func aTornLogIsCutAfterItsLastValidCommit() throws {
        let sound = try commitFrames(3)
        var torn = try commitSeveralPages()
        database = nil
        torn[sound.count + Self.frameBytes + 100] ^= 1
        try HostFile.replace(file.walPath, with: torn)

        try file.prepare()
        #expect(try readLog() == sound)
        #expect(try Database(file.path).prepare("SELECT n FROM counter").first { $0.int(0) } == 3)
    }
}
