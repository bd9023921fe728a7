import Glibc

/// Anonymous memory mapped straight from the kernel. It reads as zero until written, becomes resident page by page, and
/// can be returned page by page.
@safe
enum PageMapping {
    /// The granularity of `release`: a multiple of every Linux page size on the supported machines.
    static let granuleBytes = 64 << 10

    /// Returns nil if the kernel refuses, because of an address space limit (`ulimit -v`) or strict overcommit.
    static func reserve(_ bytes: Int) -> UnsafeMutableRawPointer? {
        let flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE
        let start = unsafe mmap(nil, bytes, PROT_READ | PROT_WRITE, flags, -1, 0)
        return unsafe start == MAP_FAILED ? nil : start
    }

    /// Returns a range's memory to the kernel. Its addresses stay reserved, and it reads as zeros again.
    static func release(_ start: UnsafeMutableRawPointer, _ bytes: Int) {
        let result = unsafe madvise(start, bytes, MADV_DONTNEED)
        precondition(result == 0, "madvise of \(bytes) bytes: errno \(errno)")
    }

    static func unmap(_ start: UnsafeMutableRawPointer, _ bytes: Int) {
        let result = unsafe munmap(start, bytes)
        precondition(result == 0, "munmap of \(bytes) bytes: errno \(errno)")
    }
}
