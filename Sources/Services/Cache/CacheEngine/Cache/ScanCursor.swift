package import Cluster

/// The position of a scan: a partition and the next hash in it. It stays valid however the table changes.
package struct ScanCursor: Hashable, Sendable {
    package static let start = ScanCursor(partition: 0, hash: 0)

    package let partition: Int
    package let hash: UInt32

    package init(partition: Int, hash: UInt32) {
        precondition(PartitionID.exists(partition), "partition \(partition)")
        self.partition = partition
        self.hash = hash
    }

    /// Converts a client's cursor to the one used to scan `database`. Clients see only cache partition numbers, so for
    /// a durable database this substitutes the number of its durable partition.
    package func `in`(_ database: DatabaseID) -> ScanCursor {
        guard database.isDurable, partition == database.partition.map({ Int($0.home.rawValue) }) else { return self }
        return ScanCursor(partition: database.partitions.lowerBound, hash: hash)
    }
}

/// The entries that a scan covers.
package enum ScanScope: Sendable {
    case all
    case partitions(first: PartitionID, last: PartitionID)

    var first: Int {
        switch self {
        case .all: 0
        case .partitions(let first, _): Int(first.rawValue)
        }
    }

    var last: Int {
        switch self {
        case .all: PartitionID.count - 1
        case .partitions(_, let last): Int(last.rawValue)
        }
    }
}

/// The limits for one step of a scan.
package struct ScanLimits: Sendable {
    package let entries: Int
    /// The most index slots (full or empty) and partitions to visit.
    package let visits: Int

    package init(entries: Int, visits: Int) {
        precondition(entries > 0 && visits > 0)
        self.entries = entries
        self.visits = visits
    }
}
