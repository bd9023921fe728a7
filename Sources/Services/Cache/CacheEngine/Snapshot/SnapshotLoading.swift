package import Cluster
import Reactor
package import Replication

/// What a node begins with after its cache was read from a file.
package struct SnapshotLoading: Sendable {
    package let header: SnapshotHeader?
    package let tally: SnapshotTally
    /// Of all partitions that something is held of.
    package let standings: [PartitionID: ReplicaStanding]
    /// Parts of the file could not be read; the rest was.
    package let damagedBytes: Int
    package let isWhole: Bool
    /// The node wrote it as it stopped, and has not run since.
    package let isOfCleanStop: Bool

    package enum Fault: Error {
        /// It was written by a version that knows more.
        case ofLaterVersion
        /// Keys belong to other partitions there.
        case ofAnotherCluster
    }

    /// Read, and not yet taken by the loops, at most: as much again is being taken.
    private static let batchBytes = 8 << 20

    /// Reads all that `scanner` finds into a cache that has served nobody. One thread reads the next part while the
    /// loops take one. Blocking; not from a loop.
    ///
    /// - Parameter formerBoot: the last start of this node before the present one; if it wrote the file as its last
    ///   deed, nothing has changed since.
    package init(
        _ scanner: consuming SnapshotScanner, into cache: CacheDirectory, formerBoot: BootID?
    ) throws(Fault) {
        var scanner = scanner
        var next = scanner.next()
        header = try Self.header(next, cache.seed)
        let isOvertaken = header.map { !$0.isLast || $0.boot != formerBoot } ?? true
        isOfCleanStop = !isOvertaken
        let intakes = cache.shards.map { SnapshotIntake($0, isOvertaken: isOvertaken) }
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
            // What was handed over before is done when an empty call behind it is.
            for shard in cache.shards { shard.loop.wait {} }
            for (index, blocks) in batch.enumerated() where !blocks.isEmpty {
                let intake = intakes[index]
                cache.shards[index].loop.execute { for block in blocks { intake.take(block) } }
            }
        }
        var tally = SnapshotTally()
        var standings: [PartitionID: ReplicaStanding] = [:]
        for (shard, intake) in zip(cache.shards, intakes) {
            let part = shard.loop.wait { (intake.tally, intake.standings) }
            tally.add(part.0)
            standings.merge(part.1) { old, _ in old }
        }
        self.tally = tally
        self.standings = standings
        damagedBytes = scanner.damagedBytes
        isWhole = scanner.isWhole
    }

    /// Nil: the block that says it is damaged.
    private static func header(_ first: SnapshotBlock?, _ seed: PlacementSeed) throws(Fault) -> SnapshotHeader? {
        guard let first, first.kind == .begin else { return nil }
        let header: SnapshotHeader
        do throws(SnapshotHeader.Fault) {
            header = try SnapshotHeader(first)
        } catch {
            throw .ofLaterVersion
        }
        guard header.seed == seed else { throw .ofAnotherCluster }
        return header
    }
}
