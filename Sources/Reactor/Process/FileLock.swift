import Glibc

/// An exclusive file lock. It is released when the object is freed or the process exits.
package final class FileLock: Sendable {
    private let descriptor: Int32

    /// Creates the file if needed. Returns nil if another process holds the lock.
    package init?(path: String) throws(HostFile.Failure) {
        descriptor = unsafe open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else {
            throw HostFile.Failure(path: path, reason: unsafe String(cString: strerror(errno)))
        }
        // The object is fully initialized, so `deinit` closes the descriptor. A second close could hit a reused number.
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return nil }
    }

    deinit { Glibc.close(descriptor) }
}
