import Cluster
import Reactor

/// Reads the blocks of a snapshot in order, skipping damaged regions.
package struct SnapshotScanner {
    /// Reads `length` bytes at an offset, or fewer at the end of the file.
    private let read: (_ place: Int, _ length: Int) -> [UInt8]
    private let byteCount: Int
    private var place = 0
    private var blocks: UInt64 = 0
    private var hasEnded = false
    /// Bytes that no block could be read from.
    package private(set) var damagedBytes = 0

    /// The bytes read at a time when searching for the next block.
    private static let windowBytes = 64 << 10

    package init(byteCount: Int, read: @escaping (_ place: Int, _ length: Int) -> [UInt8]) {
        self.byteCount = byteCount
        self.read = read
    }

    /// Whether the file was complete and undamaged. Valid only after the scan has finished.
    package var isWhole: Bool { hasEnded && damagedBytes == 0 }

    /// The next intact block, or nil at the end.
    package mutating func next() -> SnapshotBlock? {
        while place < byteCount {
            let start = place
            guard let head = SnapshotBlock.Head(read(place, SnapshotBlock.headBytes).span, at: place) else {
                findHead()
                damagedBytes += place - start
                continue
            }
            place = min(byteCount, place + SnapshotBlock.headBytes + head.length)
            let contents = read(start + SnapshotBlock.headBytes, head.length)
            guard contents.count == head.length, XXH3.hash(contents.span, seed: 0) == head.hash else {
                damagedBytes += place - start
                continue
            }
            let block = SnapshotBlock(head.kind, head.partition, count: head.count, contents: contents)
            guard head.kind == .end else {
                blocks += 1
                return block
            }
            var reader = WireReader(contents.span)
            hasEnded = place == byteCount && (try? reader.number(UInt64.self)) == blocks
        }
        return nil
    }

    /// Moves on to the next place where a block begins, or to the end.
    private mutating func findHead() {
        place += 1
        while place < byteCount {
            let window = read(place, Self.windowBytes)
            let last = window.count - SnapshotBlock.headBytes
            guard last >= 0 else { break }
            for index in 0...last where window[index] == UInt8(truncatingIfNeeded: SnapshotBlock.magic) {
                let bytes = window.span.extracting(index..<index + SnapshotBlock.headBytes)
                guard SnapshotBlock.Head(bytes, at: place + index) != nil else { continue }
                place += index
                return
            }
            place += last + 1
        }
        place = byteCount
    }
}
