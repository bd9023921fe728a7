import Cluster
import Replication

/// One loop's part of a snapshot: goes through the partitions of its table, a bounded piece in each step, while
/// requests are served in between. What changes behind it is not in the snapshot; what changes before it is.
///
/// A partition's standing is noted before its entries: said to be older than they are, it errs on the safe side.
package struct SnapshotWalk: Sendable {
    private enum Stage {
        /// From this group on: the first loop's, which are those of all.
        case tags(Int)
        case standing
        case entries(ScanCursor)
        /// From this upper half of key hashes on.
        case marks(UInt64)
    }

    /// Finished blocks, to be taken.
    private var blocks: [SnapshotBlock] = []
    private var finishedBytes = 0
    /// Where in the table the partition stands that it is at.
    private var place = 0
    private var stage: Stage
    /// What is to be the next block.
    private var things = SnapshotThings()
    /// Long structures of this partition, held still until their parts are written, the last one first.
    private var trees: [(version: Version, entry: TreeEntry)] = []
    private var treePosition = 0
    package private(set) var isDone = false

    /// A block is closed when it has so much, and blocks are to be taken when they have.
    private static let blockBytes = 256 << 10
    /// What a step may come to, and one value more: some 50 µs.
    private static let stepBytes = 64 << 10
    private static let stepVisits = 2_048

    /// - Parameter hasTags: the tag stamps are a part of it.
    package init(hasTags: Bool) {
        stage = hasTags ? .tags(0) : .standing
    }

    /// There is something to be written, or all is done.
    package var isReady: Bool { isDone || finishedBytes >= Self.blockBytes }

    package mutating func takeBlocks() -> [SnapshotBlock] {
        defer { (blocks, finishedBytes) = ([], 0) }
        return blocks
    }

    /// - Parameter standing: of a partition; nil: it has none to be kept.
    mutating func step(
        _ contents: inout ShardContents, now: UInt64, standing: (PartitionID) -> ReplicaStanding?
    ) {
        var visits = Self.stepVisits
        let bytesMax = finishedBytes + things.byteCount + Self.stepBytes
        while !isReady, visits > 0, finishedBytes + things.byteCount < bytesMax {
            guard place < contents.table.partitions.cacheCount else {
                isDone = true
                return
            }
            visits -= 1
            let id = contents.table.partitions.id(at: place)
            guard trees.isEmpty else {
                writePart(of: id)
                continue
            }
            switch stage {
            case .tags(let first): stage = writeTags(contents.tags, from: first)
            case .standing:
                guard !contents.table.partitions[place].isVacant else {
                    place += 1
                    continue
                }
                if let standing = standing(id) { finish(standing.block(of: id)) }
                stage = .entries(ScanCursor(partition: Int(id.rawValue), hash: 0))
            case .entries(let cursor):
                let next = contents.table.write(
                    id, from: cursor, to: &things, trees: &trees, bytesMax: Self.stepBytes, visits: &visits, now: now,
                    tags: contents.tags)
                stage = next.map { .entries($0) } ?? .marks(0)
                close(.entries, id, isLast: next == nil)
            case .marks(let start):
                let next = contents.table.writeMarks(at: place, from: start, to: &things)
                close(.marks, id, isLast: next == nil)
                stage = next.map { .marks($0) } ?? .standing
                if next == nil { place += 1 }
            }
        }
    }

    private mutating func writePart(of id: PartitionID) {
        guard let (version, tree) = trees.last else { return }
        let (bytes, next) = tree.part(from: treePosition, bytesMax: TreeEntry.partBytes)
        things.append(version, bytes)
        treePosition = next ?? 0
        if next == nil { trees.removeLast() }
        close(.entries, id, isLast: trees.isEmpty)
    }

    private mutating func writeTags(_ tags: TagStamps, from first: Int) -> Stage {
        let nothing = TagDigest(floor: 0, words: Array(repeating: 0, count: TagDigest.groupCount))
        let excerpt = tags.excerpt(besides: nothing, from: first)
        if excerpt.floor > 0 || !excerpt.stamps.isEmpty {
            finish(SnapshotBlock(.tags, contents: TagMessage.told(round: 0, excerpt).encoded()))
        }
        return excerpt.next < TagDigest.groupCount ? .tags(excerpt.next) : .standing
    }

    private mutating func close(_ kind: SnapshotBlock.Kind, _ id: PartitionID, isLast: Bool) {
        guard things.count > 0, isLast || things.byteCount >= Self.blockBytes else { return }
        finish(things.takeBlock(kind, id))
    }

    private mutating func finish(_ block: SnapshotBlock) {
        blocks.append(block)
        finishedBytes += block.byteCount
    }
}

/// Entries or marks on their way into a block.
struct SnapshotThings: Sendable {
    private var writer = WireWriter()
    private(set) var count = 0

    var byteCount: Int { writer.bytes.count }

    mutating func append(_ version: Version, _ entry: [UInt8]) {
        writer.append(UInt32(entry.count))
        append(version)
        writer.append(raw: entry)
        count += 1
    }

    mutating func append(_ version: Version, mark keyHash: UInt64) {
        writer.append(keyHash)
        append(version)
        count += 1
    }

    private mutating func append(_ version: Version) {
        writer.append(version.time)
        writer.append(version.node)
    }

    mutating func takeBlock(_ kind: SnapshotBlock.Kind, _ id: PartitionID) -> SnapshotBlock {
        defer { self = SnapshotThings() }
        return SnapshotBlock(kind, id, count: count, contents: writer.bytes)
    }
}

extension ReplicaStanding {
    func block(of id: PartitionID) -> SnapshotBlock {
        var writer = WireWriter()
        writer.append(confirmedAt)
        writer.append(floor)
        writer.append(isOvertaken)
        return SnapshotBlock(.standing, id, contents: writer.bytes)
    }

    /// - Parameter isOvertaken: whatever the block says.
    init(_ block: SnapshotBlock, isOvertaken: Bool) throws(WireFault) {
        var reader = WireReader(block.contents.span)
        let (confirmedAt, floor) = (try reader.number(UInt64.self), try reader.number(UInt64.self))
        let wasOvertaken = try reader.flag()
        try reader.finish()
        self.init(confirmedAt: confirmedAt, floor: floor, isOvertaken: isOvertaken || wasOvertaken)
    }
}
