import Cluster
import TestSupport
import Testing

@testable import CacheEngine

/// A snapshot as bytes, and what comes back when they are damaged.
struct SnapshotScannerTests {
    private static let header = SnapshotHeader(
        seed: PlacementSeed(rawValue: 7), boot: BootID(rawValue: 9), time: 1_700_000_000_000, isLast: true)

    private static var blocks: [SnapshotBlock] {
        var random = SeededRandom(seed: 1)
        let kinds: [SnapshotBlock.Kind] = [.savedState, .entries, .tombstones, .entries]
        let parts = kinds.enumerated().map { number, kind in
            SnapshotBlock(
                kind, PartitionID(rawValue: UInt16(number * 300)), count: number,
                contents: (0..<number * 20).map { _ in UInt8.random(in: 0...255, using: &random) })
        }
        return [header.block] + parts
    }

    private static func bytes(of blocks: [SnapshotBlock]) -> [UInt8] {
        (blocks + [.end(behind: UInt64(blocks.count))]).reduce(into: []) { bytes, block in
            bytes += block.head(at: bytes.count) + block.contents
        }
    }

    private static func scan(_ bytes: [UInt8]) -> (blocks: [SnapshotBlock], scanner: SnapshotScanner) {
        var scanner = SnapshotScanner(byteCount: bytes.count) { Array(bytes[$0..<min($0 + $1, bytes.count)]) }
        var blocks: [SnapshotBlock] = []
        while let block = scanner.next() { blocks.append(block) }
        return (blocks, scanner)
    }

    @Test func blocksSurviveARoundTrip() throws {
        let (blocks, scanner) = Self.scan(Self.bytes(of: Self.blocks))
        #expect(blocks == Self.blocks && scanner.isWhole)
        #expect(try SnapshotHeader(blocks[0]) == Self.header)
    }

    @Test func aFileThatWasCutAnywhereIsNotWholeAndHasTheBlocksBefore() {
        let bytes = Self.bytes(of: Self.blocks)
        for length in bytes.indices {
            let (blocks, scanner) = Self.scan(Array(bytes[..<length]))
            #expect(!scanner.isWhole)
            #expect(blocks == Array(Self.blocks.prefix(blocks.count)))
            let next = blocks.reduce(0) { $0 + $1.byteCount }
            #expect(length - next < (blocks.count < 5 ? Self.blocks[blocks.count].byteCount : 40))
        }
    }

    @Test func aBitThatIsFlippedCostsTheBlockThatItIsIn() {
        let bytes = Self.bytes(of: Self.blocks)
        for index in bytes.indices {
            for bit in 0..<8 {
                var damaged = bytes
                damaged[index] ^= 1 << bit
                let (blocks, scanner) = Self.scan(damaged)
                #expect(!scanner.isWhole)
                var end = 0
                let hit = Self.blocks.firstIndex { block in
                    end += block.byteCount
                    return index < end
                }
                var expected = Self.blocks
                if let hit { expected.remove(at: hit) }
                #expect(blocks == expected, "bit \(bit) of byte \(index)")
            }
        }
    }

    /// Somebody may store a snapshot as a value.
    @Test func aBlockWithinABlockIsNone() {
        let inner = SnapshotBlock(.entries, PartitionID(rawValue: 1), contents: [1, 2, 3])
        let outer = SnapshotBlock(.entries, contents: [9] + inner.head(at: 0) + inner.contents)
        var bytes = Self.bytes(of: [outer])
        bytes[40] ^= 1
        bytes[3] ^= 1
        let (blocks, scanner) = Self.scan(bytes)
        #expect(blocks.isEmpty && scanner.damagedBytes == outer.byteCount)
    }

    @Test func nothingAndNoiseHaveNoBlocks() {
        var random = SeededRandom(seed: 3)
        for length in [0, 1, 31, 32, 33, 200_000] {
            let (blocks, scanner) = Self.scan((0..<length).map { _ in UInt8.random(in: 0...255, using: &random) })
            #expect(blocks.isEmpty && !scanner.isWhole && scanner.damagedBytes == length)
        }
    }

    @Test func aLaterFormatIsNotGuessedAt() {
        var contents = Self.header.block.contents
        contents[0] = UInt8(SnapshotHeader.format + 1)
        #expect(throws: SnapshotHeader.Failure.ofLaterVersion) {
            try SnapshotHeader(SnapshotBlock(.begin, contents: contents))
        }
        for length in 0..<Self.header.block.contents.count {
            #expect(throws: SnapshotHeader.Failure.self) {
                try SnapshotHeader(
                    SnapshotBlock(.begin, contents: Array(Self.header.block.contents.prefix(length))))
            }
        }
    }
}
