import Cluster
import Reactor

/// Reads the blocks of a snapshot in order, skipping damaged regions.
package struct SnapshotScanner {
    /// Reads `length` bytes at an offset, or fewer at the end of the file.
    private let read: (_ offset: Int, _ length: Int) -> [UInt8]
    private let byteCount: Int
    private var offset = 0
    private var blocks: UInt64 = 0
    private var hasEnded = false
    /// Bytes that no block could be read from.
    package private(set) var damagedBytes = 0

    /// The bytes read at a time when searching for the next block.
    private static let windowBytes = 64 << 10

    package init(byteCount: Int, read: @escaping (_ offset: Int, _ length: Int) -> [UInt8]) {
        self.byteCount = byteCount
        self.read = read
    }

    /// Whether the file was complete and undamaged. Valid only after the scan has finished.
    package var isWhole: Bool { hasEnded && damagedBytes == 0 }

    /// The next intact block, or nil at the end.
    package mutating func next() -> SnapshotBlock? {
        while offset < byteCount {
            let start = offset
            guard let head = SnapshotBlock.Head(read(offset, SnapshotBlock.headBytes).span, at: offset) else {
                findHead()
                damagedBytes += offset - start
                continue
            }
            offset = min(byteCount, offset + SnapshotBlock.headBytes + head.length)
            let contents = read(start + SnapshotBlock.headBytes, head.length)
            guard contents.count == head.length, XXH3.hash(contents.span, seed: 0) == head.hash else {
                damagedBytes += offset - start
                continue
            }
            let block = SnapshotBlock(head.kind, head.partition, count: head.count, contents: contents)
            guard head.kind == .end else {
                blocks += 1
                return block
            }
            var reader = WireReader(contents.span)
            hasEnded = offset == byteCount && (try? reader.number(UInt64.self)) == blocks
        }
        return nil
    }

    /// Moves on to the next place where a block begins, or to the end.
    private mutating func findHead() {
        offset += 1
        while offset < byteCount {
            let window = read(offset, Self.windowBytes)
            let last = window.count - SnapshotBlock.headBytes
            guard last >= 0 else { break }
            for index in 0...last where window[index] == UInt8(truncatingIfNeeded: SnapshotBlock.magic) {
                let bytes = window.span.extracting(index..<index + SnapshotBlock.headBytes)
                guard SnapshotBlock.Head(bytes, at: offset + index) != nil else { continue }
                offset += index
                return
            }
            offset += last + 1
        }
        offset = byteCount
    }
}
