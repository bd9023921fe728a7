package import Cluster
package import Reactor
package import Replication

/// A view of one partition of a shard, for its replica. Copies of this value share the same data. Use it only on the
/// shard's loop.
package struct PartitionStore: ReplicaStore {
    // The struct must fit in three words, or each use as `any ReplicaStore` allocates.
    private let keyspace: ShardKeyspace
    package let partition: PartitionID
    private let localPartition: Int

    init(_ keyspace: ShardKeyspace, _ partition: PartitionID) {
        self.keyspace = keyspace
        self.partition = partition
        localPartition = keyspace.box.contents.table.partitions.localPartition(of: partition)
    }

    private var shard: CacheShard { keyspace.shard }
    private var box: ShardBox { keyspace.box }

    package var digestRoot: UInt64 { box.contents.table.partitions[localPartition].digest.root }

    package func digest(of bucket: Int) -> UInt64 { box.contents.table.partitions[localPartition].digest[bucket] }

    package func versions(in range: ClosedRange<UInt64>, countMax: Int) -> [HeldVersion] {
        box.contents.table.versions(in: range, countMax: countMax, at: localPartition)
    }

    package func entries(of keyHashes: [UInt64], bytesMax: Int) -> [ReplicaEntry] {
        box.contents.table.entries(of: keyHashes, bytesMax: bytesMax, at: localPartition)
    }

    package func apply(_ entry: ReplicaEntry) -> Bool {
        guard box.contents.table.apply(entry, at: localPartition, now: shard.loop.now.milliseconds) else {
            return false
        }
        noteApplied(entry)
        if box.hasLeases { endRefreshLease(entry) }
        return true
    }

    package func version(of keyHash: UInt64) -> Version? { box.contents.table.version(of: keyHash, at: localPartition) }

    package func tree(of keyHash: UInt64) -> (any ReplicaTree)? {
        box.contents.table.tree(of: keyHash, at: localPartition)
    }

    package func emptyTree() -> any ReplicaTree { TreeEntry() }

    package func install(_ tree: any ReplicaTree, as entry: ReplicaEntry) -> Bool {
        guard let tree = tree as? TreeEntry, tree.isWhole,
            box.contents.table.install(tree, as: entry, at: localPartition, now: shard.loop.now.milliseconds)
        else { return false }
        noteApplied(entry)
        return true
    }

    private func noteApplied(_ entry: ReplicaEntry) { box.contents.noteVersion(time: entry.version.time) }

    /// Ends the refresh leases that a replicated entry supersedes. Waiters are answered later, because they may call
    /// into the replica that is applying the entry.
    private func endRefreshLease(_ entry: ReplicaEntry) {
        if entry.keyHash == CacheTable.clearedHash || entry.keyHash == DatabaseID.httpCache.flushHash {
            return shard.assumeIsolated { [partition] in $0.voidLeases(of: partition, answersLater: true) }
        }
        guard case .put(let bytes) = entry.content, let parts = try? EntryCodec.Parts(bytes.span) else { return }
        let key = [UInt8](span: parts.key)
        shard.assumeIsolated { $0.endRefreshLease(of: key.span, answersLater: true) }
    }

    package func expire(through wall: WallTime, leavesTombstones: Bool) -> Int {
        box.contents.table.expire(through: wall.milliseconds, leavesTombstones: leavesTombstones, at: localPartition)
    }

    package func forgetTombstones(through time: UInt64) {
        box.contents.table.forgetTombstones(through: time, at: localPartition)
    }

    package var clearedThrough: Version { box.contents.table.copies[localPartition].clearedThrough }

    package var newestTime: UInt64 { box.contents.newestTime }

    package func dropAll() { box.contents.table.dropAll(at: localPartition) }

    package var entryCount: Int { box.contents.table.partitions[localPartition].index.count }

    package var tombstoneCount: Int { box.contents.table.partitions[localPartition].tombstones }

    package var pressure: UInt8 { shard.account.acknowledgedPressure }
}
