import Cluster
import TestSupport

/// Which partitions and keys a run is about. All 1024 would cost a hundred times as much and meet nothing else.
enum CacheLayout {
    static let partitionsMin = 4
    /// With uses that cannot do without their values, and of those that may be evicted.
    static let firmKeys = 6
    static let spareKeys = 30

    /// So many that each node of the roster is the home primary of one.
    static func partitions(of roster: Roster, using random: inout SeededRandom) -> [PartitionID] {
        let order = PlacementOrder(of: roster)
        let first = Int.random(in: 0..<PartitionID.count, using: &random)
        var chosen: [PartitionID] = []
        var primaries: Set<NodeID> = []
        for step in 0..<PartitionID.count {
            let partition = PartitionID(rawValue: UInt16((first + step) % PartitionID.count))
            guard primaries.insert(order.rosterOwners(of: partition)[0]).inserted else { continue }
            chosen.append(partition)
        }
        for step in 0..<PartitionID.count where chosen.count < partitionsMin {
            let partition = PartitionID(rawValue: UInt16((first + step) % PartitionID.count))
            if !chosen.contains(partition) { chosen.append(partition) }
        }
        return chosen.sorted()
    }

    /// Key hashes in buckets of their own.
    static func key(_ index: Int) -> UInt64 { UInt64(index * 7 % 256) << 56 | UInt64(index + 1) }

    /// The keys of the two lists in each partition.
    static let lists = [key(firmKeys + spareKeys), key(firmKeys + spareKeys + 1)]

    /// For all that may not be evicted, wherever it is, and for some more.
    static func entriesMax(partitions: Int) -> Int { partitions * firmKeys + 40 }

    static func index(of key: UInt64) -> Int { Int(key & 0xff) - 1 }

    /// How clients use a key, so that the invariants know what to expect of it.
    enum Use {
        /// Put, deleted, compared and set.
        case register
        /// The same, with ends.
        case ending
        /// Incremented alone.
        case counter
        /// Put and read; it may be evicted.
        case spare
        /// Pushed to, popped, moved between and renamed.
        case list
    }

    static func use(of key: UInt64) -> Use {
        switch index(of: key) {
        case 0...2: .register
        case 3: .ending
        case 4, 5: .counter
        case (firmKeys + spareKeys)...: .list
        default: .spare
        }
    }
}
