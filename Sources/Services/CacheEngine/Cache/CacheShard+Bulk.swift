package import Cluster
import Reactor

/// Work over all entries of a shard: in steps, so that requests get their turn between them.
extension CacheShard {
    /// The partitions of this shard are so far apart.
    private var partitionStride: Int { box.contents.table.settings.loopCount }
    private static let stepVisits = 4_096
    private static let stepEntries = 512
    /// Partitions of which a step of a removal may find nothing to remove.
    private static let stepPartitions = 256
    /// Passing over so many entries counts as one such partition.
    private static let entriesPerVisit = 16

    /// Removes every entry that is there now and calls `completion`, on this loop, when their memory is free. From this
    /// call on nobody sees them, nor can bring them back by changing one. Entries written meanwhile stay.
    ///
    /// - Parameter database: nil for all of them.
    package func removeAll(of database: DatabaseID? = nil, completion: @escaping @Sendable () -> Void) {
        // Only database 0 has refresh leases.
        if database ?? .zero == .zero { voidLeases(prefix: []) }
        let version = stamp()
        box.contents.table.voidAll(of: database, before: version)
        clear(database, before: version, partition: loop.index, from: .start, completion: completion)
    }

    /// Removes all that a partition holds, which no copy may bring back, and says how many entries that were. Its
    /// caller sees to it that others are told. With `database` the others stay, but still count.
    package func clear(_ partition: PartitionID, of database: DatabaseID? = nil) -> Int {
        if database ?? .zero == .zero { voidLeases(of: partition) }
        let count = box.contents.table.entries(in: partition)
        _ = box.contents.table.clear(partition, of: database, before: stamp(), visits: .max)
        return count
    }

    /// Goes on with a removal, partition by partition.
    private func clear(
        _ database: DatabaseID?, before version: Version, partition: Int, from cursor: ScanCursor,
        completion: @escaping @Sendable () -> Void
    ) {
        var (partition, cursor, partitionsLeft) = (partition, cursor, Self.stepPartitions)
        let enough = box.contents.table.entries - Self.stepEntries
        while partition < PartitionID.count {
            guard partitionsLeft > 0, box.contents.table.entries > enough else {
                let (partition, cursor) = (partition, cursor)
                return tellLater {
                    $0.clear(database, before: version, partition: partition, from: cursor, completion: completion)
                }
            }
            partitionsLeft -= 1
            let id = PartitionID(rawValue: UInt16(partition))
            let next = box.contents.table.clear(
                id, of: database, before: version, from: cursor, visits: Self.stepEntries)
            // Entries of other databases take time to pass over, though nothing is removed.
            if database != nil {
                partitionsLeft -= min(box.contents.table.collected.count, Self.stepEntries) / Self.entriesPerVisit
            }
            settleUpkeep()
            if next == nil { partition += partitionStride }
            cursor = next ?? .start
        }
        completion()
    }

    /// Removes every entry of database 0 whose key begins with `prefix` and calls `completion`, on this loop. One that
    /// is written meanwhile may go or stay.
    package func removeAll(prefix: [UInt8], completion: @escaping @Sendable () -> Void) {
        voidLeases(prefix: prefix)
        remove(prefix: prefix, from: .start, completion: completion)
    }

    private func remove(prefix: [UInt8], from cursor: ScanCursor, completion: @escaping @Sendable () -> Void) {
        var keys: [[UInt8]] = []
        let limits = ScanLimits(entries: Self.stepEntries, visits: Self.stepVisits)
        let next = scan(from: cursor, limits: limits) { entry in
            if entry.key.hasPrefix(prefix) { keys.append(entry.key.indices.map { entry.key[$0] }) }
        }
        for key in keys { _ = remove(key.span) }
        settleUpkeep()
        guard let next else { return completion() }
        tellLater { $0.remove(prefix: prefix, from: next, completion: completion) }
    }
}

extension Span<UInt8> {
    package func hasPrefix(_ prefix: [UInt8]) -> Bool {
        guard count >= prefix.count else { return false }
        for index in prefix.indices where self[index] != prefix[index] { return false }
        return true
    }
}
