import Glibc
import TestSupport

/// Makes the disk fail for the files of one folder. SQLite's calls come here, as the linker prefers a program's own
/// functions to the system's.
struct DiskFaults {
    /// Calls fail for files whose path begins so.
    var folder: String
    var failsToSync = false
    var isFull = false

    /// By folder, since tests run in parallel.
    private static let current = Monitor<[String: DiskFaults]>([:])

    static func during(_ fault: DiskFaults, _ body: () throws -> Void) rethrows {
        current.withLock { $0[fault.folder] = fault }
        defer { current.withLock { $0[fault.folder] = nil } }
        try body()
    }

    fileprivate static func of(_ descriptor: Int32) -> DiskFaults? {
        current.now.values.first { $0.covers(descriptor) }
    }

    private func covers(_ descriptor: Int32) -> Bool {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = unsafe readlink("/proc/self/fd/\(descriptor)", &path, path.count)
        return count > 0 && path.prefix(count).map { UInt8(bitPattern: $0) }.starts(with: folder.utf8)
    }
}

@_cdecl("fdatasync")
public func syncOrFail(_ descriptor: Int32) -> Int32 {
    guard DiskFaults.of(descriptor)?.failsToSync == true else { return fsync(descriptor) }
    errno = EIO
    return -1
}

@_cdecl("pwrite64")
public func writeOrFail(_ descriptor: Int32, _ bytes: UnsafeRawPointer?, _ count: Int, _ index: Int) -> Int {
    guard DiskFaults.of(descriptor)?.isFull == true else { return unsafe pwrite(descriptor, bytes, count, index) }
    errno = ENOSPC
    return -1
}
