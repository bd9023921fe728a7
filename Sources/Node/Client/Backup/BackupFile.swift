import Cluster
import Glibc
import Host
import JobEngine
import Reactor
import Web

/// A backup on this machine's disk.
struct BackupFile {
    private let path: String
    private let file: StoredFile

    private static let pieceBytes = 4 << 20

    /// `-` is standard input.
    init(_ path: String) throws(CommandFailure) {
        self.path = path == "-" ? "standard input" : path
        guard path != "-" || !HostProcess.isTerminal(descriptor: 0) else {
            throw CommandFailure(kind: .usage, message: "- reads a backup from standard input: pipe one in")
        }
        do {
            file = path == "-" ? try Self.spoolInput() : try StoredFile(path)
        } catch let damage as BackupError {
            throw Self.failure(damage, of: self.path)
        } catch {
            throw CommandFailure(kind: .usage, message: "\(error)")
        }
    }

    /// A draft that is to get the name `path`.
    init(_ draft: AtomicFile, named path: String) throws(HostFile.Failure) {
        self.path = path
        file = try draft.openForReading()
    }

    private static func failure(_ damage: BackupError, of path: String) -> CommandFailure {
        CommandFailure(kind: .negative, message: "\(path) cannot be used: \(Terminal.plain("\(damage)"))")
    }

    /// A restore reads the backup twice: first to check it, so that a damaged one changes nothing. The header
    /// is checked as it arrives, so that other input cannot fill the disk.
    private static func spoolInput() throws -> StoredFile {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-input-")
        defer { HostFile.removeFolder(folder) }
        let draft = try AtomicFile(of: folder + "/backup")
        var piece = [UInt8](repeating: 0, count: pieceBytes)
        var start = BackupReader()
        while true {
            let count = unsafe read(STDIN_FILENO, &piece, pieceBytes)
            if count == 0 { break }
            if count > 0 {
                if start.header == nil { _ = try start.read(piece.span.extracting(first: count)) }
                try draft.append(piece.span.extracting(first: count))
            } else if errno != EINTR {
                throw HostFile.Failure(path: "standard input", reason: "it cannot be read")
            }
        }
        try draft.commit()
        return try StoredFile(folder + "/backup")
    }

    /// Reads all of it, and throws unless it is whole and sound.
    func check(eachBlock: (BackupBlock) throws -> Void = { _ in }) throws -> BackupReader {
        var reader = BackupReader()
        do {
            try forEachPiece(saying: "checked") { _, bytes in try reader.read(bytes.span).forEach(eachBlock) }
            try reader.finish()
        } catch let damage as BackupError {
            throw Self.failure(damage, of: path)
        }
        return reader
    }

    /// Checks it, and also the job files inside.
    func inspect() throws -> BackupSummary {
        let inspection = BackupInspection()
        let reader = try check { block in
            guard case .jobs(let piece) = block else { return }
            let partition = JobPartitionID(rawValue: piece.partition)
            inspection.appendPiece(piece.bytes, of: partition, at: piece.offset, size: piece.size)
        }
        return BackupSummary(path, reader, inspection)
    }

    /// - Parameter verb: for the line that shows the progress.
    func forEachPiece(saying verb: String, _ body: (_ offset: Int, [UInt8]) throws -> Void) throws {
        let progress = ProgressLine()
        defer { progress.end() }
        for offset in stride(from: 0, to: file.count, by: Self.pieceBytes) {
            let bytes = file.bytes(at: offset, Self.pieceBytes)
            guard bytes.count == min(Self.pieceBytes, file.count - offset) else {
                throw CommandFailure(
                    kind: .negative, message: "\(path) cannot be read after byte \(offset + bytes.count)")
            }
            try body(offset, bytes)
            progress.show("\(verb) \(ByteText.rounded(offset + bytes.count)) of \(ByteText.rounded(file.count))")
        }
    }
}

/// The contents of a backup, for people or programs.
struct BackupSummary {
    private let path: String
    private let reader: BackupReader
    /// Nil for a backup that went into a pipe.
    private let inspection: BackupInspection?

    init(_ path: String, _ reader: BackupReader, _ inspection: BackupInspection? = nil) {
        self.path = path
        self.reader = reader
        self.inspection = inspection
    }

    /// The message for a backup with damaged job files, which is kept as `name`. Nil if none was found.
    func damage(keptAs name: String? = nil) -> String? {
        guard let findings = inspection?.findings, !findings.isEmpty else { return nil }
        let verdict = "\(name ?? path) has data that was damaged on a node's disk: see docs/backup-reference.md"
        return ([verdict] + findings).map(Terminal.plain).joined(separator: "\n")
    }

    var warnings: [String] {
        let obstacle = inspection?.obstacle.map { ["could not verify the jobs and databases in \(path): \($0)"] }
        return (obstacle ?? []) + (inspection?.warnings ?? [])
    }

    func text(asJSON: Bool) -> String {
        guard let header = reader.header else { return "" }
        let contents = reader.contents
        let states = contents.jobs.sorted { $0.key < $1.key }
        guard !asJSON else {
            var json = JSONWriter()
            json.object { json in
                json.member("bytes", reader.count)
                json.member("cluster", header.cluster)
                json.member("version", header.version)
                json.member("createdAt", time: header.time)
                json.member("jobPartitions", header.jobPartitions)
                json.member("queues", contents.queues)
                json.member("jobs", contents.jobCount)
                json.object("counts") { json in for (state, count) in states { json.member(state, count) } }
                json.member("settings", contents.settings)
                if header.hasCache { json.member("cacheEntries", contents.cacheEntries) }
                json.member("verified", inspection != nil && inspection?.obstacle == nil)
                if let obstacle = inspection?.obstacle { json.member("databaseKeysError", "\(obstacle)") }
                guard !keyCounts.isEmpty else { return }
                json.object("databaseKeys") { json in for (id, keys) in keyCounts { json.member("\(id)", keys) } }
            }
            return String(decoding: json.bytes, as: UTF8.self) + "\n"
        }
        let time = Timestamp(header.time).rfc3339
        let jobs = states.filter { $0.value > 0 }.map { ", \($0.value) \($0.key)" }.joined()
        let rows: [[String]?] = [
            ["backup", "\(path), \(ByteText.rounded(reader.count)), complete"],
            ["made", "\(String(copying: time.span)) from the cluster \(header.cluster) by Tribe \(header.version)"],
            ["queues", "\(contents.queues) in \(header.jobPartitions) job partitions"],
            ["jobs", "\(contents.jobCount) in all\(jobs)"],
            databasesText.map { ["databases", $0] },
            ["settings", "\(contents.settings)"],
            ["cache", header.hasCache ? "\(contents.cacheEntries) entries" : "not included"],
        ]
        return Terminal.table(rows.compactMap { $0?.map(Terminal.plain) })
    }

    private var keyCounts: [(key: UInt8, value: Int)] {
        guard let inspection, inspection.obstacle == nil else { return [] }
        return inspection.keys.filter { $0.value > 0 }.sorted { $0.key < $1.key }
    }

    private var databasesText: String? {
        guard let inspection else { return nil }
        if let obstacle = inspection.obstacle { return "not counted: \(obstacle)" }
        guard !keyCounts.isEmpty else { return "no keys in durable databases" }
        return keyCounts.map { "\($0.value) keys in database \($0.key)" }.joined(separator: ", ")
    }
}
