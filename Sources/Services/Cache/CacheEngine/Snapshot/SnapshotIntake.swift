package import Cluster
import Reactor
package import Replication
import Structures

/// Counts the outcomes of loading a snapshot's entries.
package struct SnapshotTally: Hashable, Sendable {
    package internal(set) var entries = 0
    package internal(set) var expired = 0
    /// Entries that did not fit in memory.
    package internal(set) var unfitting = 0
    /// The number of never-evicted entries among `unfitting`.
    package internal(set) var neverEvictedUnfitting = 0
    /// Those among `unfitting` that a migration has to keep: the never-evicted ones, and all with a `MoveRank`.
    package internal(set) var durableUnfitting = 0
    /// Entries and tombstones that were skipped because their versions are in the future by this machine's clock.
    package internal(set) var ahead = 0

    mutating func add(_ other: SnapshotTally) {
        entries += other.entries
        expired += other.expired
        unfitting += other.unfitting
        neverEvictedUnfitting += other.neverEvictedUnfitting
        durableUnfitting += other.durableUnfitting
        ahead += other.ahead
    }

    fileprivate mutating func count(_ outcome: Restored) {
        switch outcome {
        case .taken: entries += 1
        case .expired: expired += 1
        case .full: unfitting += 1
        case .ahead: ahead += 1
        case .outdone, .foreign, .unfinished: break
        }
    }
}

/// Loads one loop's share of a snapshot.
final class SnapshotIntake: @unchecked Sendable {
    // Used only on the shard's loop. The thread that reads the file holds a reference, but only to pass work there.

    private let shard: CacheShard
    private lazy var keyspace = shard.lendKeyspace()
    /// Whether the node's data may have changed after the snapshot began.
    private let mayBeStale: Bool
    private(set) var tally = SnapshotTally()
    private(set) var savedStates: [PartitionID: SavedReplicaState] = [:]
    /// Structures whose last part has not come yet.
    private var trees: [PartitionID: TreeEntry] = [:]

    init(_ shard: CacheShard, mayBeStale: Bool) {
        self.shard = shard
        self.mayBeStale = mayBeStale
    }

    /// Loads one block into the shard. Call on the shard's loop.
    func loadBlock(_ block: SnapshotBlock) {
        switch block.kind {
        case .begin, .end: return
        case .tags: takeTags(block)
        case .savedState: takeSavedState(block)
        case .entries, .tombstones:
            noteSavedState(of: block.partition)
            loadItems(block)
        }
    }

    /// Removes all that has been loaded, except for the tag stamps. Call on the shard's loop.
    func unload() {
        for localPartition in 0..<keyspace.box.contents.table.partitions.cacheCount {
            keyspace.box.contents.table.dropAll(at: localPartition)
        }
    }

    /// Loads a block of tag invalidations. Ignores those dated in the future, which would invalidate new writes.
    private func takeTags(_ block: SnapshotBlock) {
        guard case .told(_, let excerpt) = try? TagMessage(decoding: block.contents.span) else { return }
        let latest = (shard.loop.now + HybridClock.aheadMax).milliseconds
        shard.assumeIsolated { $0.mergeTags(excerpt.upTo(milliseconds: latest)) }
    }

    /// Loads a replica's state without its times in the future, which come from a wrong clock. Such a floor would make
    /// every new entry look like one whose tombstone was forgotten.
    private func takeSavedState(_ block: SnapshotBlock) {
        guard let saved = try? SavedReplicaState(block, mayBeStale: mayBeStale) else { return }
        let latest = (shard.loop.now + HybridClock.aheadMax).hybrid
        savedStates[block.partition] = SavedReplicaState(
            confirmedAt: saved.confirmedAt > latest ? shard.loop.now.hybrid : saved.confirmedAt,
            floor: saved.floor > latest ? 0 : saved.floor, mayBeStale: saved.mayBeStale)
        savedStates[block.partition]?.memory = saved.memory
    }

    /// Gives the partition the oldest possible replica state if its `savedState` block was damaged. That is the safe
    /// assumption, since other nodes may have forgotten any tombstone by now.
    private func noteSavedState(of partition: PartitionID) {
        if savedStates[partition] == nil {
            savedStates[partition] = SavedReplicaState(confirmedAt: 0, floor: 0, mayBeStale: mayBeStale)
        }
    }

    /// Loads a block of entries or tombstones. If its contents are malformed despite a valid checksum, which means that
    /// another program wrote them, the block is loaded as far as it can be read.
    private func loadItems(_ block: SnapshotBlock) {
        var reader = WireReader(block.contents.span)
        var latest: UInt64 = 0
        while reader.remaining > 0 {
            guard let (version, outcome) = try? loadItem(&reader, block) else { break }
            if outcome == .taken { latest = max(latest, version.time) }
            if block.kind == .entries || outcome == .ahead { tally.count(outcome) }
        }
        keyspace.merge(time: latest)
    }

    private func loadItem(
        _ reader: inout WireReader, _ block: SnapshotBlock
    ) throws(WireError) -> (Version, Restored) {
        let localPartition = keyspace.box.contents.table.partitions.localPartition(of: block.partition)
        let now = shard.loop.now.milliseconds
        guard block.kind == .entries else {
            let keyHash = try reader.number(UInt64.self)
            let version = Version(time: try reader.number(), node: try reader.number())
            return (
                version, keyspace.box.contents.table.restore(tombstone: keyHash, version, at: localPartition, now: now)
            )
        }
        let length = Int(try reader.number(UInt32.self))
        let version = Version(time: try reader.number(), node: try reader.number())
        let entry = try reader.span(length)
        let outcome = restoreEntry(entry, version, of: block.partition, at: localPartition)
        guard outcome == .full, let parts = try? EntryCodec.Parts(entry) else { return (version, outcome) }
        let isNeverEvicted = shard.account.neverEvicts(parts.kind, parts.deadlines, under: parts.key)
        if isNeverEvicted { tally.neverEvictedUnfitting += 1 }
        if isNeverEvicted || MoveRank(parts, in: .httpCache) != nil { tally.durableUnfitting += 1 }
        if version.time > 0, savedStates[block.partition]?.memory.termConfiguration?.voters.count ?? 1 > 1 {
            // Another node may have an older value, which must not take this one's place.
            let keyHash = keyspace.box.contents.table.keyHash(of: parts.key)
            let before = Version(time: version.time - 1, node: .max)
            _ = keyspace.box.contents.table.restore(tombstone: keyHash, before, at: localPartition, now: now)
        }
        return (version, outcome)
    }

    private func restoreEntry(
        _ entry: Span<UInt8>, _ version: Version, of partition: PartitionID, at localPartition: Int
    ) -> Restored {
        let box = keyspace.box
        let now = keyspace.now
        guard EntryCodec.isPart(entry) else {
            return box.contents.table.restore(entry, version, at: localPartition, now: now)
        }
        // A structure that has lost a part to damage is left out.
        var tree = trees.removeValue(forKey: partition) ?? TreeEntry()
        guard tree.add(part: entry) else { return .foreign }
        let isNeverEvicted = shard.account.neverEvicts(tree.kind, tree.deadlines, under: tree.key.span)
        guard shard.account.hasRoomToLoad(tree.footprint, isNeverEvicted: isNeverEvicted) else { return .full }
        guard tree.isWhole else {
            trees[partition] = tree
            return .unfinished
        }
        return box.contents.table.restore(entry, elements: tree.elements, version, at: localPartition, now: now)
    }
}

extension ShardKeyspace {
    /// Runs one step of a snapshot.
    ///
    /// - Parameter savedState: returns the replica state to save with a partition, or nil if there is none.
    package func advance(
        _ walk: inout SnapshotWalk, savedState: (PartitionID) -> SavedReplicaState?
    ) {
        walk.step(&box.contents, now: loop.now.milliseconds, savedState: savedState)
    }
}
