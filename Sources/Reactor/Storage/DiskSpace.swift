import Glibc

/// The room on a file system, in bytes.
package struct DiskSpace: Equatable, Sendable {
    /// What this process may still write.
    package let free: Int
    /// Used plus free, without the reserve for root, so that the share in use is that of `df`.
    package let total: Int

    package init(free: Int, total: Int) { (self.free, self.total) = (free, total) }

    /// Of the file system that holds `path`. Nil: the system doesn't say.
    package init?(at path: String) {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        free = Int(clamping: status.f_bavail.multipliedReportingOverflow(by: status.f_frsize).partialValue)
        let blocks = status.f_blocks &- status.f_bfree &+ status.f_bavail
        total = Int(clamping: blocks.multipliedReportingOverflow(by: status.f_frsize).partialValue)
    }

    package static func free(at path: String) -> Int? { DiskSpace(at: path)?.free }
}
