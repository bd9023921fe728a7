package import Cluster
import Reactor

/// Operations on all entries of a shard. They run in steps, so that requests get a turn in between.
extension CacheShard {
    /// The difference between two consecutive partition numbers of this shard.
    private var partitionStride: Int { box.contents.table.settings.loopCount }
    /// The number of entries that one step visits, unless a single partition has more. An empty partition counts as two
    /// entries.
    private static let stepEntries = 512

    /// Removes all current entries, and calls `completion` on this loop once their memory is free. The entries become
    /// invisible at once, and a later change to a key cannot bring its old value back. Entries written meanwhile stay.
    /// `isWhole` is false if the removal ended early because this node stopped being the primary of a partition, as it
    /// briefly does after a stall.
    ///
    /// - Parameter database: the database to empty, or nil for all databases.
    package func removeAll(of database: DatabaseID? = nil, completion: @escaping @Sendable (_ isWhole: Bool) -> Void) {
        // Only the HTTP cache has refresh leases.
        if (database ?? .httpCache) == .httpCache { voidLeases(prefix: []) }
        let version = stampAboveAll()
        box.contents.table.voidAll(of: database, before: version)
        clear(database, before: version, from: loop.index, completion: completion)
    }

    /// Clears a partition so that no copy can bring its entries back, and returns how many it had. The caller must
    /// replicate the change. With `database`, entries of other databases stay but are still counted.
    package func clear(_ partition: PartitionID, of database: DatabaseID? = nil) -> Int {
        if (database ?? .httpCache) == .httpCache { voidLeases(of: partition) }
        let count = box.contents.table.entries(in: partition)
        box.contents.table.clear(partition, of: database, before: stampAboveAll())
        return count
    }

    /// Like `clear`, but the keys of a durable database are dropped over the next turns, while its requests wait.
    package func clearInSlices(_ partition: PartitionID, of database: DatabaseID? = nil) -> Int {
        guard let durable = DatabaseID.allDurable.first(where: { $0.partition == partition }) else {
            return clear(partition, of: database)
        }
        let count = box.contents.table.entries(in: partition)
        box.contents.table.beginFlush(of: durable, version: stampAboveAll())
        return count
    }

    /// Continues `removeAll` from partition `first` on, and lets other work run after about `stepEntries` entries.
    private func clear(
        _ database: DatabaseID?, before version: Version, from first: Int,
        completion: @escaping @Sendable (_ isWhole: Bool) -> Void
    ) {
        var left = Self.stepEntries
        for partition in stride(from: first, to: PartitionID.count, by: partitionStride) {
            guard left > 0 else {
                return tellLater { $0.clear(database, before: version, from: partition, completion: completion) }
            }
            let id = PartitionID(rawValue: UInt16(partition))
            guard box.contents.table.isOwn(id) else { return completion(false) }
            left -= max(2, box.contents.table.entries(in: id))
            box.contents.table.clear(id, of: database, before: version)
            reportMaintenanceChanges()
        }
        completion(true)
    }
}

extension Span<UInt8> {
    package func hasPrefix(_ prefix: [UInt8]) -> Bool {
        guard count >= prefix.count else { return false }
        for index in prefix.indices where self[index] != prefix[index] { return false }
        return true
    }
}
