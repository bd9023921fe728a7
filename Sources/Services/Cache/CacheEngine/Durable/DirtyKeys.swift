import Cluster

/// The keys of a table's durable databases that are *dirty*: changed, but not yet confirmed by their log
/// (durable rule: clean requests). A request that changes nothing and touches no dirty key is *clean*.
///
/// The table numbers the *takes* in which its shell collects changes. Keys share slots by their hash, and each slot has
/// the take of its latest change, so nothing is ever cleaned up. A key may count as dirty because of its neighbour,
/// which only makes a read wait.
///
/// It is a class because lookups, which only borrow the table, have to set `isTouched`.
package final class DirtyKeys {
    private struct Database {
        /// Empty while the database is not served here.
        var slots: [UInt64] = []
        /// The take of the latest change that removed all keys: `cleared <= latest`.
        var cleared: UInt64 = 0
        var latest: UInt64 = 0
        /// The log has confirmed all changes up to this take.
        var stored: UInt64 = 0
    }

    private var databases = [Database](repeating: Database(), count: PartitionID.durable.count)
    /// A bit for each database in which `stored < latest`. Most lookups need no more than this.
    private var unstored: UInt16 = 0
    /// Whether anything since `beginRequest` has made a change, or may have seen one that is not stored.
    package private(set) var isTouched = false

    private static var slotCount: Int { 4_096 }

    // MARK: Requests

    @inline(__always)
    package func beginRequest() { isTouched = false }

    /// Makes the running request wait for the log, whatever keys it touches.
    @inline(__always)
    package func touch() { isTouched = true }

    @inline(__always)
    func noteLookup(of key: borrowing CacheKey) {
        if !isTouched, hasUnstored(key.partition) { noteLookup(of: key.sharedHash, in: key.partition) }
    }

    private func noteLookup(of keyHash: UInt64, in partition: PartitionID) {
        let index = Self.index(of: partition)
        if max(databases[index].cleared, databases[index].slots[Self.slot(of: keyHash)]) > databases[index].stored {
            isTouched = true
        }
    }

    /// A walk or a count depends on all keys, also on those that are gone.
    func noteWalk(of partition: PartitionID?) {
        if let partition, partition.isDurable, hasUnstored(partition) { isTouched = true }
    }

    // MARK: Changes

    /// - Parameter take: the number of the take that will collect the change.
    func noteChange(_ change: CacheChange, take: UInt64) {
        isTouched = true
        let index = Self.index(of: change.partition)
        guard !databases[index].slots.isEmpty else { return }
        if change.kind == .cleared {
            databases[index].cleared = take
        } else {
            databases[index].slots[Self.slot(of: change.keyHash)] = take
        }
        databases[index].latest = take
        unstored |= Self.bit(of: change.partition)
    }

    func noteStored(through take: UInt64, in partition: PartitionID) {
        let index = Self.index(of: partition)
        databases[index].stored = take
        if databases[index].latest <= take { unstored &= ~Self.bit(of: partition) }
    }

    /// An epoch begins clean, because its keys come from the log.
    func reset(_ partition: PartitionID, isServed: Bool) {
        databases[Self.index(of: partition)] = Database(
            slots: Array(repeating: 0, count: isServed ? Self.slotCount : 0))
        unstored &= ~Self.bit(of: partition)
    }

    @inline(__always)
    private func hasUnstored(_ partition: PartitionID) -> Bool { unstored & Self.bit(of: partition) != 0 }

    private static func index(of partition: PartitionID) -> Int {
        Int(partition.rawValue) - PartitionID.durable.lowerBound
    }

    private static func bit(of partition: PartitionID) -> UInt16 { 1 &<< UInt16(index(of: partition)) }

    private static func slot(of keyHash: UInt64) -> Int { Int(keyHash % UInt64(slotCount)) }
}
