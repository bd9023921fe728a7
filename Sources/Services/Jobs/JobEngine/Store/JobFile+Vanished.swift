import Reactor

/// The identities of open files, by path. A copy that takes a file's name does not get its later writes.
struct OpenFiles {
    private var identities: [String: HostFile.Identity] = [:]

    mutating func note(_ paths: String...) {
        for path in paths { identities[path] = HostFile.status(of: path)?.identity }
    }

    /// Whether the name certainly leads to no file, or to another one.
    func hasVanished(_ path: String) -> Bool {
        guard let found = HostFile.status(of: path)?.identity else { return HostFile.isMissing(path) }
        return identities[path].map { $0 != found } ?? false
    }
}

// Files that are deleted or replaced while they are open (job rule: vanished files). Their contents last until they are
// closed.
extension JobFile {
    /// The database alone would look sound, and lack acknowledged writes.
    static let lostWAL = JobStoreError.damaged("its -wal file was deleted")

    func hasLostWAL(_ open: OpenFiles = OpenFiles()) -> Bool { exists && open.hasVanished(walPath) }

    func vanishedPath(_ open: OpenFiles, hasRedoLog: Bool) -> String? {
        (hasRedoLog ? [path, walPath, redoLog] : [path, walPath]).first(where: open.hasVanished)
    }

    /// Moves the log into the database before it is closed. A failure matters only if a file has vanished.
    func finishWriting(_ database: Database, _ open: OpenFiles) throws(JobStoreError) {
        let isWhole = (try? database.checkpointWAL(emptiesWAL: true)) != nil
        if !isWhole, hasLostWAL(open) { throw Self.lostWAL }
        guard open.hasVanished(path) else {
            if isWhole { HostFile.remove(openMarker) }
            // SQLite would apply an outdated copy of the log to the newer database.
            if open.hasVanished(walPath) { try JobStoreError.catching { try removeEmptyWAL() } }
            return
        }
        if exists { _ = setAside(as: .givenUp) }

        // This may be the last copy of the jobs, so keep it for a salvage.
        guard isWhole, (try? writeBack(database)) != nil else { throw .missing }
        throw .damaged("it was deleted while it was open")
    }

    private func writeBack(_ database: Database) throws {
        let count = try database.fileBytes
        let draft = try AtomicFile(of: path)
        for offset in stride(from: 0, to: count, by: Self.copyStep) {
            let piece = try database.readFile(at: offset, min(Self.copyStep, count - offset))
            try draft.append(piece.span)
        }
        try draft.commit()
        // An empty log tells the salvage that the database is whole.
        try HostFile.replace(walPath, with: [])
    }
}
