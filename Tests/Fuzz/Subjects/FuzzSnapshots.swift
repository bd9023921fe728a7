import Cluster
import Reactor
import Replication

@testable import CacheEngine

/// Snapshot files of the cache. No mutation would hit a checksum, so the input describes a file and its damage:
///
///     place of the damage 2 | bits to flip there 1 | bytes to cut off 1 | blocks as fields: kind 1, contents
///
/// The scanner must find exactly the blocks that the damage has spared. `FuzzEntries` covers the entries inside them.
struct FuzzSnapshots: FuzzSubject {
    static let name = "snapshots"
    static let lengthMax = 256

    private static let blocksMax = 6
    private let kinds: [SnapshotBlock.Kind] = [.begin, .savedState, .entries, .tombstones, .tags]

    var seeds: [[UInt8]] {
        let header = SnapshotHeader(seed: PlacementSeed(rawValue: 7), boot: BootID(rawValue: 1), time: 2, isLast: true)
        let savedState = SavedReplicaState(confirmedAt: 1, floor: 2, mayBeStale: false).block(
            of: PartitionID(rawValue: 0))
        return [[0, 0, 0, 0] + [UInt8](fields: [[0] + header.block.contents, [1] + savedState.contents, [2, 9]])]
    }

    func run(_ input: [UInt8]) -> Bool {
        let blocks = Array(input.dropFirst(4)).fields(countMax: Self.blocksMax).map {
            SnapshotBlock($0.choice(at: 0, among: kinds), contents: Array($0.dropFirst()))
        }
        var (file, ranges): ([UInt8], [Range<Int>]) = ([], [])
        for block in blocks + [.end(behind: UInt64(blocks.count))] {
            ranges.append(file.count..<file.count + block.byteCount)
            file += block.head(at: file.count) + block.contents
        }
        let (index, bits) = (Int(input.number(at: 0, size: 2)) % file.count, UInt8(input.number(at: 2)))
        let cut = min(Int(input.number(at: 3)), file.count)
        file[index] ^= bits
        file.removeLast(cut)

        let spared = zip(blocks, ranges).filter { $1.upperBound <= file.count && (bits == 0 || !$1.contains(index)) }
        var scanner = SnapshotScanner(byteCount: file.count) { [file] in Array(file.dropFirst($0).prefix($1)) }
        var found: [SnapshotBlock] = []
        while let block = scanner.next() { found.append(block) }
        check(found == spared.map(\.0), "found \(found)")
        check(scanner.isWhole == (bits == 0 && cut == 0) && scanner.damagedBytes <= file.count)
        for block in found { checkContents(of: block) }
        return scanner.isWhole
    }

    private func checkContents(of block: SnapshotBlock) {
        if block.kind == .begin, let header = try? SnapshotHeader(block) { check(header.block == block, "\(header)") }
        if block.kind == .savedState, let savedState = try? SavedReplicaState(block, mayBeStale: false) {
            check(savedState.block(of: block.partition) == block, "\(savedState)")
        }
    }
}
