import Host
import Reactor
import Web

/// A backup on this machine's disk.
struct BackupFile {
    private let path: String
    private let file: StoredFile

    private static let pieceBytes = 4 << 20

    init(_ path: String) throws(CommandFailure) {
        self.path = path
        do {
            file = try StoredFile(path)
        } catch {
            throw CommandFailure(kind: .usage, message: "\(error)")
        }
    }

    /// Reads all of it, and throws unless it is whole and sound.
    func check() throws -> BackupReader {
        var reader = BackupReader()
        do {
            try forEachPiece(saying: "checked") { _, bytes in _ = try reader.read(bytes.span) }
            try reader.finish()
        } catch let fault as BackupFault {
            throw CommandFailure(kind: .negative, message: "\(path) cannot be used: \(Terminal.plain("\(fault)"))")
        }
        return reader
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

    init(_ path: String, _ reader: BackupReader) { (self.path, self.reader) = (path, reader) }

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
            }
            return String(decoding: json.bytes, as: UTF8.self) + "\n"
        }
        let time = Timestamp(milliseconds: Int64(header.time)).rfc3339
        let jobs = states.filter { $0.value > 0 }.map { ", \($0.value) \($0.key)" }.joined()
        let rows = [
            ["backup", "\(path), \(ByteText.rounded(reader.count)), complete"],
            ["made", "\(String(copying: time.span)) from the cluster \(header.cluster) by Tribe \(header.version)"],
            ["queues", "\(contents.queues) in \(header.jobPartitions) job partitions"],
            ["jobs", "\(contents.jobCount) in all\(jobs)"],
            ["settings", "\(contents.settings)"],
            ["cache", header.hasCache ? "\(contents.cacheEntries) entries" : "not included"],
        ]
        return Terminal.table(rows.map { $0.map(Terminal.plain) })
    }
}
