import CLibuv
import Glibc

/// A file's status at one moment. A later stamp differs if the file was modified, replaced, deleted or created.
package struct FileStamp: Equatable, Sendable {
    package let path: String
    /// Empty if the file cannot be reached.
    private var fields: [Int] = []

    /// Follows symbolic links. Blocking, so not for loops.
    package init(of path: String) {
        self.path = path
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return }
        fields = [
            Int(truncatingIfNeeded: status.st_dev), Int(truncatingIfNeeded: status.st_ino), status.st_size,
            Int(status.st_mode), Int(status.st_uid), Int(status.st_gid), status.st_mtim.tv_sec, status.st_mtim.tv_nsec,
            status.st_ctim.tv_sec, status.st_ctim.tv_nsec,
        ]
    }
}
