import Glibc

/// The space on a file system, in bytes.
package struct DiskSpace: Equatable, Sendable {
    /// The space available to this process.
    package let free: Int
    /// Used plus free, without the reserve for root, so that the share in use is that of `df`.
    package let total: Int

    package init(free: Int, total: Int) {
        self.free = free
        self.total = total
    }

    /// Measures the file system that holds `path`. Returns nil on failure.
    package init?(at path: String) {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        free = Int(clamping: status.f_bavail.multipliedReportingOverflow(by: status.f_frsize).partialValue)
        let blocks = status.f_blocks &- status.f_bfree &+ status.f_bavail
        total = Int(clamping: blocks.multipliedReportingOverflow(by: status.f_frsize).partialValue)
    }

    package static func free(at path: String) -> Int? { DiskSpace(at: path)?.free }
}
