import Glibc

/// A file of a fixed size whose blocks are overwritten in place. Each write returns once it is on the disk. Blocking.
///
/// The file is filled with zeros first, so that a write changes no metadata and costs one trip to the device.
package final class SyncedFile: Sendable {
    package static let blockBytes = 4_096

    private let path: String
    private let descriptor: Int32

    /// Other syncs on the same disk wait for at most this many zeros.
    private static let pieceBytes = 256 << 10

    /// Writes the zeros to a draft beside `path`. `AtomicFile.removeLeftover` removes it.
    package static func prepare(_ path: String, bytes: Int) throws(HostFile.Failure) {
        let draft = try AtomicFile(of: path)
        let zeros = [UInt8](repeating: 0, count: pieceBytes)
        while draft.count < bytes {
            try draft.append(zeros.span.extracting(first: bytes - draft.count))
            try draft.sync()
        }
        draft.close()
    }

    /// Renames the draft that `prepare` has made, syncs its folder, and opens it.
    package init(prepared path: String) throws(HostFile.Failure) {
        try HostFile.move(AtomicFile.draft(of: path), to: path)
        let flags = O_WRONLY | O_DSYNC | O_CLOEXEC
        var opened = unsafe open(path, flags | __O_DIRECT)
        // Some file systems, such as tmpfs, cannot bypass the page cache.
        if opened < 0 { opened = unsafe open(path, flags) }
        guard opened >= 0 else { throw HostFile.makeError(path) }
        self.path = path
        descriptor = opened
    }

    deinit { close(descriptor) }

    /// Writes the bytes, and zeros up to the end of their last block.
    package func write(_ bytes: [UInt8], at offset: Int) throws(HostFile.Failure) {
        precondition(offset.isMultiple(of: Self.blockBytes), "a write at \(offset)")
        let count = (bytes.count + Self.blockBytes - 1) / Self.blockBytes * Self.blockBytes
        let buffer = UnsafeMutableRawPointer.allocate(byteCount: count, alignment: Self.blockBytes)
        defer { unsafe buffer.deallocate() }
        unsafe buffer.copyMemory(from: bytes, byteCount: bytes.count)
        unsafe memset(buffer + bytes.count, 0, count - bytes.count)
        var written: Int
        repeat {
            written = unsafe pwrite(descriptor, buffer, count, offset)
        } while written < 0 && (errno == EINTR || (errno == EINVAL && stopBypassingCache()))
        guard written == count else {
            throw written < 0 ? HostFile.makeError(path) : HostFile.Failure(path: path, reason: "a write was cut short")
        }
    }

    /// Some file systems accept O_DIRECT, and then refuse its writes. Returns whether another try makes sense.
    private func stopBypassingCache() -> Bool {
        let flags = fcntl(descriptor, F_GETFL)
        return flags >= 0 && flags & __O_DIRECT != 0 && fcntl(descriptor, F_SETFL, flags & ~__O_DIRECT) == 0
    }
}
