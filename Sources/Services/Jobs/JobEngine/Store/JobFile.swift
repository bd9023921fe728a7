package import Cluster
import Reactor

/// Operations on a partition's closed file: preparing it, setting it aside and replacing it. All methods block.
package struct JobFile: Sendable {
    package let path: String

    /// The reason a file was set aside under another name. Such files are never deleted (job rule: damaged files).
    enum Aside: String {
        case damaged
        case givenUp = "given-up"
        case diverged
    }

    static let copyStep = 1 << 20

    package init(path: String) { self.path = path }

    package init(of partition: JobPartitionID, in folder: String) {
        let number = (partition.rawValue < 10 ? "0" : "") + String(partition.rawValue)
        path = "\(folder)/jobs-\(number).sqlite"
    }

    /// The path of SQLite's write-ahead log.
    var walPath: String { path + "-wal" }

    /// The path of the redo log (see `RedoCore`). It matters only while the database has a redo checkpoint.
    var redoLog: String { path + "-redo" }

    /// Exists from the opening to a clean close, while the write-ahead log may hold acknowledged writes.
    var openMarker: String { path + ".open" }

    package var exists: Bool { HostFile.status(of: path) != nil }

    /// Nil if the free space is unknown. The file may be missing.
    package func room(above reserve: Int) -> JobDiskSpace? {
        let folder = String(path[...(path.lastIndex(of: "/") ?? path.startIndex)])
        guard let free = DiskSpace.free(at: folder) else { return nil }
        return JobDiskSpace(fileBytes: HostFile.status(of: path)?.byteCount ?? 0, headroom: free - reserve)
    }

    package var hasWALOrRedoLog: Bool {
        HostFile.status(of: walPath) != nil || HostFile.status(of: redoLog)?.isFile == true
    }

    /// Where a replacement for this file is assembled.
    var incoming: JobFile { JobFile(path: path + ".incoming") }

    /// Where the file of a backup waits until the manifest names its log.
    package var restored: JobFile { JobFile(path: path + ".restored") }

    /// Where a copy without free pages is written.
    var compacted: JobFile { JobFile(path: path + ".compacted") }

    /// The file that was last set aside as damaged.
    package var damaged: String? { lastAsidePath(.damaged) }

    /// The file that was last set aside because it differed from the other copies.
    package var diverged: String? { lastAsidePath(.diverged) }

    /// Bytes that the write-ahead log takes on the disk.
    var walBytes: Int { (try? StoredFile(walPath).count) ?? 0 }

    /// A missing redo log is damage. Any other error is worth another try.
    func readRedoLog() throws -> [UInt8] {
        guard !HostFile.isMissing(redoLog) else {
            throw JobStoreError.damaged("\(HostFile.name(of: redoLog)) is missing; if you have it, put it back first")
        }
        return try HostFile.contents(of: redoLog, bytesMax: RedoLimits().redoLogBytes)
    }

    /// Takes long, but does not touch the database or its present redo log.
    func makeRedoLogDraft() throws(HostFile.Failure) {
        try SyncedFile.prepare(redoLog, bytes: RedoLimits().redoLogBytes)
    }

    func removeRedoLogDraft() { AtomicFile.removeLeftover(of: redoLog) }

    /// Turns the draft into the redo log. The database must have no redo checkpoint.
    func makeRedoLog(of generation: UInt64) throws(HostFile.Failure) -> SyncedFile {
        defer { removeRedoLogDraft() }
        let file = try SyncedFile(prepared: redoLog)
        let header = RedoBatch.header(of: generation)
        try file.write(header.bytes, at: header.offset)
        return file
    }

    private var hasWAL: Bool {
        get throws(HostFile.Failure) { HostFile.status(of: walPath) == nil ? false : try StoredFile(walPath).count > 0 }
    }

    // The database is always removed before its WAL and its redo log. After a crash in between the node finds no file,
    // and knows that it has lost one. A database without its WAL would look sound, and lack what it had acknowledged.

    package func remove() {
        HostFile.remove(path)
        HostFile.remove(openMarker)
        HostFile.remove(walPath)
        HostFile.remove(redoLog)
    }

    /// Puts `incoming`, whose write-ahead log is empty, in this file's place. SQLite must not find the old log there.
    func replace(with incoming: JobFile) throws(HostFile.Failure) {
        if try hasWAL { remove() } else { try removeEmptyWAL() }
        try HostFile.sync(folder: HostFile.folder(of: path))
        try HostFile.move(incoming.path, to: path)
        HostFile.remove(redoLog)
        incoming.remove()
    }

    /// The marker goes first, or a power cut could leave it without the log.
    func removeEmptyWAL() throws(HostFile.Failure) {
        HostFile.remove(openMarker)
        try HostFile.sync(folder: HostFile.folder(of: path))
        HostFile.remove(walPath)
    }

    /// Returns the new name.
    func setAside(as reason: Aside) -> String {
        let other = path(reason, highestNumber(reason) + 1)
        HostFile.rename(path, to: other)
        HostFile.remove(openMarker)
        HostFile.rename(walPath, to: other + "-wal")
        HostFile.rename(redoLog, to: JobFile(path: other).redoLog)
        return other
    }

    /// Sets a used file aside and returns its new name. An unused file is deleted.
    func retire(as reason: Aside, wasUsed: Bool) -> String? {
        guard !wasUsed else { return setAside(as: reason) }
        remove()
        return nil
    }

    /// A crash, or an operator, may have renamed only the database.
    func finishSettingAside(as other: JobFile) {
        guard HostFile.isMissing(path) else { return }
        if HostFile.isMissing(other.walPath) { HostFile.rename(walPath, to: other.walPath) }
        if HostFile.isMissing(other.redoLog) { HostFile.rename(redoLog, to: other.redoLog) }
    }

    func setAsideIfDamaged(_ failure: JobStoreError) -> JobStoreError {
        if case .damaged(let cause) = failure { return .setAside(setAside(as: .damaged), cause: cause) }
        return failure.isDamage ? .setAside(setAside(as: .damaged)) : failure
    }

    private func lastAsidePath(_ reason: Aside) -> String? {
        let number = highestNumber(reason)
        return number == 0 ? nil : path(reason, number)
    }

    /// An operator may have removed earlier files.
    private func highestNumber(_ reason: Aside) -> Int {
        let prefix = HostFile.name(of: path(reason, 1)) + "-"
        let names = HostFile.entries(of: HostFile.folder(of: path)).map(\.name).filter { $0.hasPrefix(prefix) }
        var number = names.compactMap { UInt16($0.dropFirst(prefix.count)).map(Int.init) }.max() ?? 0
        while HostFile.status(of: path(reason, number + 1)) != nil { number += 1 }
        return number
    }

    private func path(_ reason: Aside, _ number: Int) -> String {
        "\(path).\(reason.rawValue)" + (number == 1 ? "" : "-\(number)")
    }
}

extension JobStoreSettings {
    var databaseSettings: Database.Settings {
        var settings = Database.Settings()
        settings.cacheBytes = cacheBytes
        settings.bytesMax = bytesMax
        return settings
    }
}
