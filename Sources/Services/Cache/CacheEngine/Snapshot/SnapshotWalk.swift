import Cluster
import Replication

/// One loop's part of a snapshot. It walks the table's partitions in bounded steps, and requests are served in between.
/// The snapshot includes changes ahead of the walk's position, but not changes behind it.
///
/// A partition's replica state (`SavedReplicaState`) is written before its entries, so at worst the state is older than
/// the entries, which is safe.
package struct SnapshotWalk: Sendable {
    private enum Stage {
        /// Writing tag stamps, from this group of tags on. Only the first loop writes them, since all loops have the
        /// same stamps.
        case tags(Int)
        case savedState
        case entries(ScanCursor)
        /// Writing tombstones, starting where the upper 32 bits of the key hash reach this value.
        case tombstones(UInt64)
    }

    /// The finished blocks that `takeBlocks` has yet to return.
    private var blocks: [SnapshotBlock] = []
    private var finishedBytes = 0
    /// The index of the current partition in the table.
    private var localPartition = 0
    private var stage: Stage
    /// The contents of the next block.
    private var things = SnapshotItems()
    /// Copies of this partition's long structures, held until all their parts are written. They are written from the
    /// end of the array.
    private var trees: [(version: Version, entry: TreeEntry)] = []
    private var treePosition = 0
    package private(set) var isDone = false

    /// A block is closed once it has this many bytes. Finished blocks are handed over once they add up to as many.
    private static let blockBytes = 256 << 10
    /// The limits of one step, which may exceed them by one value. A step takes about 50 µs.
    private static let stepBytes = 64 << 10
    private static let stepVisits = 2_048

    /// - Parameter hasTags: whether this walk also writes the tag stamps.
    package init(hasTags: Bool) {
        stage = hasTags ? .tags(0) : .savedState
    }

    /// Whether there are blocks to write, or the walk is done.
    package var isReady: Bool { isDone || finishedBytes >= Self.blockBytes }

    package mutating func takeBlocks() -> [SnapshotBlock] {
        defer {
            blocks = []
            finishedBytes = 0
        }
        return blocks
    }

    /// Continues the walk by one bounded step.
    ///
    /// - Parameter savedState: returns the replica state to save with a partition, or nil if there is none.
    mutating func step(
        _ contents: inout ShardContents, now: UInt64, savedState: (PartitionID) -> SavedReplicaState?
    ) {
        var visits = Self.stepVisits
        let bytesMax = finishedBytes + things.byteCount + Self.stepBytes
        while !isReady, visits > 0, finishedBytes + things.byteCount < bytesMax {
            guard localPartition < contents.table.partitions.cacheCount else {
                isDone = true
                return
            }
            visits -= 1
            let id = contents.table.partitions.id(at: localPartition)
            guard trees.isEmpty else {
                writePart(of: id)
                continue
            }
            switch stage {
            case .tags(let first): stage = writeTags(contents.tags, from: first)
            case .savedState:
                let isVacant = contents.table.partitions[localPartition].isVacant
                // A node without entries still knows which nodes have them.
                if let state = savedState(id), !isVacant || state.remembersTerms { finish(state.block(of: id)) }
                guard !isVacant else {
                    localPartition += 1
                    continue
                }
                stage = .entries(ScanCursor(partition: Int(id.rawValue), hash: 0))
            case .entries(let cursor):
                let next = contents.table.write(
                    id, from: cursor, to: &things, trees: &trees, bytesMax: Self.stepBytes, visits: &visits, now: now,
                    tags: contents.tags)
                stage = next.map { .entries($0) } ?? .tombstones(0)
                close(.entries, id, isLast: next == nil)
            case .tombstones(let start):
                let next = contents.table.writeTombstones(at: localPartition, from: start, to: &things)
                close(.tombstones, id, isLast: next == nil)
                stage = next.map { .tombstones($0) } ?? .savedState
                if next == nil { localPartition += 1 }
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
        return excerpt.next < TagDigest.groupCount ? .tags(excerpt.next) : .savedState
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

/// Collects entries or tombstones for a block.
struct SnapshotItems: Sendable {
    private var writer = WireWriter()
    private(set) var count = 0

    var byteCount: Int { writer.bytes.count }

    mutating func append(_ version: Version, _ entry: [UInt8]) {
        writer.append(UInt32(entry.count))
        append(version)
        writer.append(raw: entry)
        count += 1
    }

    mutating func append(_ version: Version, tombstone keyHash: UInt64) {
        writer.append(keyHash)
        append(version)
        count += 1
    }

    private mutating func append(_ version: Version) {
        writer.append(version.time)
        writer.append(version.node)
    }

    mutating func takeBlock(_ kind: SnapshotBlock.Kind, _ id: PartitionID) -> SnapshotBlock {
        defer { self = SnapshotItems() }
        return SnapshotBlock(kind, id, count: count, contents: writer.bytes)
    }
}

extension SavedReplicaState {
    func block(of id: PartitionID) -> SnapshotBlock {
        var writer = WireWriter()
        write(to: &writer)
        return SnapshotBlock(.savedState, id, contents: writer.bytes)
    }

    /// Decodes a `savedState` block.
    ///
    /// - Parameter mayBeStale: whether the node's data may have changed after the snapshot began. If so, the state is
    ///   marked as `mayBeStale` even if the block does not say so.
    init(_ block: SnapshotBlock, mayBeStale: Bool) throws(WireError) {
        try self.init(reading: block.contents.span, mayBeStale: mayBeStale)
    }
}
