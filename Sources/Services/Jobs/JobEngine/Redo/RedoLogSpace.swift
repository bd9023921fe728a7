import DequeModule

/// Allots the blocks of a redo log, so that no batch overwrites one that the database has not committed.
struct RedoLogSpace: Sendable {
    /// The size of the redo log without its header, in bytes.
    private let capacity: Int
    /// Bytes allotted or skipped so far: `position - kept[0].start <= capacity`.
    private var position = 0
    private var kept: Deque<(write: UInt64, start: Int)> = []

    init(bytes: Int) { capacity = bytes - RedoCodec.blockBytes }

    /// Returns a contiguous range of the file for a batch that ends with this write, or nil if the redo log is full.
    mutating func allot(_ bytes: Int, through write: UInt64) -> Range<Int>? {
        let block = RedoCodec.blockBytes
        let size = (bytes + block - 1) / block * block
        let rest = capacity - position % capacity
        let start = size > rest ? position + rest : position
        guard start + size - (kept.first?.start ?? start) <= capacity else { return nil }
        kept.append((write, start))
        position = start + size
        let offset = block + start % capacity
        return offset..<offset + size
    }

    mutating func free(through write: UInt64) {
        while let first = kept.first, first.write <= write { kept.removeFirst() }
    }
}
