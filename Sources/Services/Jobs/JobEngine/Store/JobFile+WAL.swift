import Reactor

// The checks and repairs of the write-ahead log that come before SQLite may read it.
extension JobFile {
    /// Creates a missing file, accessible only to its owner, or checks an existing one. Damaged files stay unchanged.
    func prepare() throws {
        guard exists else {
            if hasWALOrRedoLog { _ = setAside(as: .givenUp) }
            HostFile.remove(openMarker)
            try HostFile.makeFolder(HostFile.folder(of: path))
            return try HostFile.replace(path, with: [])
        }
        try checkLength()
        if HostFile.isMissing(walPath), HostFile.status(of: openMarker) != nil {
            throw JobStoreError.damaged("\(HostFile.name(of: walPath)) is missing; if you have it, put it back first")
        }
        guard let scan = try scanWAL() else { return }
        guard !scan.isDamaged else { throw JobStoreError.damaged("its -wal file fails a checksum") }
        try rewriteWAL(keeping: scan.validBytes)
    }

    /// Call it once SQLite has opened the log. A full disk must not keep the file closed, since settling frees room.
    func noteOpen() { if HostFile.isMissing(openMarker) { try? HostFile.replace(openMarker, with: []) } }

    /// SQLite takes a database without its first page for a new one, and deletes its log.
    func checkLength() throws {
        let redoLogBytes = (try? StoredFile(redoLog).count) ?? 0
        guard walBytes + redoLogBytes > 0, try StoredFile(path).count < WALScanner.usualPageBytes else { return }
        throw JobStoreError.damaged("the database was emptied, and only its logs are left")
    }

    /// Nil if there is no log, or not even its header.
    func scanWAL() throws(HostFile.Failure) -> WALScanner? {
        guard !HostFile.isMissing(walPath) else { return nil }
        let stored = try StoredFile(walPath)
        guard stored.count >= WALScanner.headerBytes else { return nil }

        let header = try readWAL(stored, at: 0, count: WALScanner.headerBytes)
        var scanner = WALScanner(header: header.span)
        for offset in stride(from: header.count, through: stored.count - scanner.frameBytes, by: scanner.frameBytes) {
            let frame = try readWAL(stored, at: offset, count: scanner.frameBytes)
            scanner.scan(frame: frame.span)
        }
        return scanner
    }

    /// Copies, syncs and renames the log. After a failed sync, Linux treats pages as written although they are not on
    /// disk, and all later commits would be lost with them (job rule: failed sync). Without room for a copy, the log is
    /// overwritten in place.
    ///
    /// A torn end is cut off, so that its frames cannot mix with those of the next crash.
    private func rewriteWAL(keeping count: Int) throws(HostFile.Failure) {
        let old = try StoredFile(walPath)
        let copy = (DiskSpace.free(at: path) ?? .max) > count + Self.copyStep ? try AtomicFile(of: walPath) : nil
        for offset in stride(from: 0, to: count, by: Self.copyStep) {
            let piece = try readWAL(old, at: offset, count: min(Self.copyStep, count - offset))
            if let copy {
                try copy.append(piece.span)
            } else {
                try HostFile.overwrite(walPath, at: offset, with: piece)
            }
        }
        if let copy { try copy.commit() } else { try HostFile.truncate(walPath, to: count) }
    }

    private func readWAL(_ stored: StoredFile, at offset: Int, count: Int) throws(HostFile.Failure) -> [UInt8] {
        let bytes = stored.bytes(at: offset, count)
        guard bytes.count == count else { throw HostFile.Failure(path: walPath, reason: "it can't be read to its end") }
        return bytes
    }
}
