import Glibc

/// A temporary file that atomically replaces its target when complete. Readers see the old contents or the new, even
/// after a power cut. Only its owner may read it. Its calls block, so do not use it on a loop.
package final class AtomicFile: @unchecked Sendable {
    // Only one thread uses it at a time, and passes it on with the work.

    private let path: String
    private let draft: String
    private var descriptor: Int32
    /// The number of bytes written so far.
    package private(set) var count = 0

    static func draft(of path: String) -> String { path + ".new" }

    /// Removes the draft of a process that died while writing.
    package static func removeLeftover(of path: String) { _ = unsafe unlink(draft(of: path)) }

    /// Overwrites any leftover draft.
    package init(of path: String) throws(HostFile.Failure) {
        self.path = path
        draft = Self.draft(of: path)
        descriptor = unsafe open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw HostFile.makeError(draft) }
    }

    /// Locks the draft, for a target that other processes may write too. Throws if one of them is doing so.
    package init(claiming path: String) throws(HostFile.Failure) {
        let draft = Self.draft(of: path)
        let busy = HostFile.Failure(path: draft, reason: "another process is writing it")
        let leftover = unsafe open(draft, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        let isAbsent = leftover < 0 && errno == ENOENT
        defer { if leftover >= 0 { Glibc.close(leftover) } }
        guard leftover < 0 || Self.lock(leftover, named: draft) else { throw busy }
        if !isAbsent { Self.removeLeftover(of: path) }

        let created = unsafe open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard created >= 0 else { throw errno == EEXIST && isAbsent ? busy : HostFile.makeError(draft) }
        guard Self.lock(created, named: draft) else {
            Glibc.close(created)
            throw busy
        }
        self.path = path
        self.draft = draft
        descriptor = created
    }

    /// Only the holder of the lock renames or removes a claimed draft. A file system without locks grants them all.
    private static func lock(_ descriptor: Int32, named draft: String) -> Bool {
        var status = stat()
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK, unsafe fstat(descriptor, &status) == 0
        else { return false }
        return HostFile.status(of: draft)?.identity == HostFile.Identity(status)
    }

    deinit { discard() }

    package func append(_ bytes: Span<UInt8>) throws(HostFile.Failure) {
        var index = 0
        while index < bytes.count {
            let written = unsafe bytes.extracting(index...).withUnsafeBufferPointer { rest in
                unsafe write(descriptor, rest.baseAddress, rest.count)
            }
            if written < 0, errno == EINTR { continue }
            guard written > 0 else { throw HostFile.makeError(draft) }
            index += written
        }
        count += bytes.count
    }

    /// Like `append`, but whole blocks of zeros become holes, which take no space on most file systems.
    package func appendSparsely(_ bytes: [UInt8]) throws(HostFile.Failure) {
        let zeros = [UInt8](repeating: 0, count: Self.blockBytes)
        var start = 0
        func appendData(upTo end: Int) throws(HostFile.Failure) { try append(bytes.span.extracting(start..<end)) }
        for block in stride(from: 0, through: bytes.count - zeros.count, by: zeros.count)
        where bytes[block..<block + zeros.count].elementsEqual(zeros) {
            try appendData(upTo: block)
            start = block + zeros.count
            count += zeros.count
            guard lseek(descriptor, count, SEEK_SET) >= 0 else { throw HostFile.makeError(draft) }
        }
        try appendData(upTo: bytes.count)
        guard ftruncate(descriptor, count) == 0 else { throw HostFile.makeError(draft) }
    }

    private static let blockBytes = 4_096

    /// The bytes written so far.
    package func openForReading() throws(HostFile.Failure) -> StoredFile { try StoredFile(draft) }

    func sync() throws(HostFile.Failure) {
        guard fsync(descriptor) == 0 else { throw HostFile.makeError(draft) }
    }

    /// Replaces the target, or `other` in the same folder, with the draft. The change is durable when this returns.
    package func commit(as other: String? = nil) throws(HostFile.Failure) {
        try sync()
        defer { close() }
        try HostFile.move(draft, to: other ?? path)
    }

    /// Removes the draft. Does nothing after `commit`.
    package func discard() {
        guard descriptor >= 0 else { return }
        _ = unsafe unlink(draft)
        close()
    }

    /// Leaves the draft on the disk.
    func close() {
        Glibc.close(descriptor)
        descriptor = -1
    }
}

/// A file opened for random-access reads. Its calls block, so do not use it on a loop.
package final class StoredFile: Sendable {
    private let path: String
    private let descriptor: Int32
    package let count: Int

    package init(_ path: String) throws(HostFile.Failure) {
        self.path = path
        descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { throw HostFile.makeError(path) }
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            Glibc.close(descriptor)
            throw HostFile.Failure(path: path, reason: "it is not a file")
        }
        count = Int(status.st_size)
    }

    deinit { Glibc.close(descriptor) }

    /// Reads `length` bytes at `index`. Returns fewer at the end of the file or on a read error.
    package func bytes(at index: Int, _ length: Int) -> [UInt8] {
        let wanted = max(0, min(length, count - index))
        return unsafe [UInt8](unsafeUninitializedCapacity: wanted) { buffer, filled in
            while filled < wanted {
                let got = unsafe pread(descriptor, buffer.baseAddress! + filled, wanted - filled, off_t(index + filled))
                if got < 0, errno == EINTR { continue }
                guard got > 0 else { return }
                filled += got
            }
        }
    }
}
