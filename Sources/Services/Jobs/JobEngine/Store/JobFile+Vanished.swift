import Reactor

// Files that are deleted while they are open (Job rule 62). Their contents last until they are closed.
extension JobFile {
    /// The database alone would look sound, and lack acknowledged writes.
    static let lostLog = JobStoreFault.damaged("its -wal file was deleted")

    var hasLostLog: Bool { exists && HostFile.isMissing(log) }

    func vanishedPath(hasRing: Bool) -> String? {
        (hasRing ? [path, log, ring] : [path, log]).first(where: HostFile.isMissing)
    }

    /// Moves the log into the database before it is closed. A failure matters only if a file has vanished.
    func finishWriting(_ database: Database) throws(JobStoreFault) {
        let isWhole = (try? database.checkpoint(emptiesLog: true)) != nil
        if !isWhole, hasLostLog { throw Self.lostLog }
        guard HostFile.isMissing(path) else { return }

        // This may be the last copy of the jobs, so keep it for a salvage.
        guard isWhole, (try? writeBack(database)) != nil else { throw .missing }
        throw .damaged("it was deleted while it was open")
    }

    private func writeBack(_ database: Database) throws {
        let count = try database.fileBytes
        let draft = try DraftFile(of: path)
        for offset in stride(from: 0, to: count, by: Self.copyStep) {
            let piece = try database.readFile(at: offset, min(Self.copyStep, count - offset))
            try draft.append(piece.span)
        }
        try draft.commit()
        // An empty log tells the salvage that the database is whole.
        try HostFile.replace(log, with: [])
    }
}
