import CLibuv

package enum Allocator {
    /// Gives freed memory back to the kernel. By itself glibc does that only at the top of a heap.
    package static func trim() { malloc_trim(0) }
}
