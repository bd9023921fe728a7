package import Cluster
import Reactor
package import Replication

/// The result of loading a node's cache from a snapshot.
package struct SnapshotLoading: Sendable {
    package let header: SnapshotHeader?
    package let tally: SnapshotTally
    /// The saved replica state of each partition that holds data.
    package let savedStates: [PartitionID: SavedReplicaState]
    /// The number of unreadable bytes. The rest of the file was loaded.
    package let damagedBytes: Int
    package let isWhole: Bool
    /// The node wrote the snapshot as it stopped, and has not run since.
    package let isOfCleanStop: Bool

    package enum Failure: Error {
        /// A later release wrote the snapshot, in an unknown format.
        case ofLaterVersion
        /// The snapshot is from another cluster, where keys belong to other partitions.
        case ofAnotherCluster
        /// The node has run since it wrote the snapshot.
        case outdated
        /// A part is missing, which may have replaced or deleted an entry that other nodes still have.
        case damaged
        /// The same for entries from a clock that was ahead.
        case ahead
    }

    /// The bytes read ahead in one batch, while the loops load the previous batch.
    private static let batchBytes = 8 << 20

    /// Loads all blocks that `scanner` finds into a cache that has not served yet. The calling thread reads the next
    /// batch while the loops load one. It blocks, so never call it on a loop.
    ///
    /// - Parameter formerBoot: the id of this node's previous process. If that process wrote the file as it stopped,
    ///   nothing has changed since.
    /// - Parameter isAllOrNothing: load only such a file, and only whole (cache rule: snapshots).
    package init(
        _ scanner: consuming SnapshotScanner, into cache: CacheDirectory, formerBoot: BootID?,
        isAllOrNothing: Bool = false
    ) throws(Failure) {
        var scanner = scanner
        var next = scanner.next()
        header = try Self.header(next, cache.seed)
        let mayBeStale = header.map { !$0.isLast || $0.boot != formerBoot } ?? true
        isOfCleanStop = !mayBeStale
        if isAllOrNothing, mayBeStale { throw header == nil ? .damaged : .outdated }
        let intakes = cache.shards.map { SnapshotIntake($0, mayBeStale: mayBeStale) }
        while next != nil {
            var batch: [[SnapshotBlock]] = Array(repeating: [], count: intakes.count)
            var bytes = 0
            while let block = next, bytes < Self.batchBytes {
                let isForAll = block.kind == .tags
                for index in batch.indices where isForAll || index == cache.loopIndex(of: block.partition) {
                    batch[index].append(block)
                }
                bytes += block.byteCount
                next = scanner.next()
            }
            // An empty call acts as a barrier: when it returns, the loop has loaded the previous batch.
            for shard in cache.shards { shard.loop.wait {} }
            for (index, blocks) in batch.enumerated() where !blocks.isEmpty {
                let intake = intakes[index]
                cache.shards[index].loop.execute { for block in blocks { intake.loadBlock(block) } }
            }
        }
        var tally = SnapshotTally()
        var savedStates: [PartitionID: SavedReplicaState] = [:]
        for (shard, intake) in zip(cache.shards, intakes) {
            let part = shard.loop.wait { (intake.tally, intake.savedStates) }
            tally.add(part.0)
            savedStates.merge(part.1) { old, _ in old }
        }
        self.tally = tally
        self.savedStates = savedStates
        damagedBytes = scanner.damagedBytes
        isWhole = scanner.isWhole
        guard isAllOrNothing, !isWhole || tally.ahead > 0 else { return }
        for (shard, intake) in zip(cache.shards, intakes) { shard.loop.wait { intake.unload() } }
        throw isWhole ? .ahead : .damaged
    }

    /// Decodes and checks the header in the first block. Returns nil if that block is missing or damaged.
    private static func header(_ first: SnapshotBlock?, _ seed: PlacementSeed) throws(Failure) -> SnapshotHeader? {
        guard let first, first.kind == .begin else { return nil }
        let header: SnapshotHeader
        do throws(SnapshotHeader.Failure) {
            header = try SnapshotHeader(first)
        } catch {
            throw .ofLaterVersion
        }
        guard header.seed == seed else { throw .ofAnotherCluster }
        return header
    }
}
