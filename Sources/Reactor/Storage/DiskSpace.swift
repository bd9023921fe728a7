import Glibc

/// The room on a file system, in bytes.
package struct DiskSpace: Equatable, Sendable {
    /// What this process may still write.
    package let free: Int
    package let total: Int

    package init(free: Int, total: Int) { (self.free, self.total) = (free, total) }

    /// Of the file system that holds `path`. Nil: the system doesn't say.
    package init?(at path: String) {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        free = Int(clamping: status.f_bavail.multipliedReportingOverflow(by: status.f_frsize).partialValue)
        total = Int(clamping: status.f_blocks.multipliedReportingOverflow(by: status.f_frsize).partialValue)
    }

    package static func free(at path: String) -> Int? { DiskSpace(at: path)?.free }
}
