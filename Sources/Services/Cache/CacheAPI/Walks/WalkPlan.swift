import CacheEngine
import Cluster

/// Which partitions a walk over all keys asks next, and from where on.
///
/// A step asks as many at once as will bring what is wanted, by how full partitions were so far: one where they are
/// full, all 1,024 where there is next to nothing.
struct WalkPlan {
    /// Partitions are finished in ascending order, so that one cursor says how far the walk has come.
    let isOrdered: Bool
    /// Partitions that were begun, ascending: where each goes on.
    private var open: [ScanCursor] = []
    private var nextPartition: Int
    private let partitionEnd: Int
    /// Entries in a partition, about.
    private var density: Double
    /// In an ordered walk whose partitions end early, as long keys fill an answer, all answers behind the first are for
    /// nothing. So it asks twice as many at most as were of use.
    private var askedMax = PartitionID.count

    /// Below this, all partitions are asked at once.
    private static let densityMin = 1e-3

    /// - Parameter entries: that all partitions have together, about.
    init(from start: ScanCursor = .start, in database: DatabaseID = .zero, isOrdered: Bool, entries: Int) {
        let start = start.in(database)
        partitionEnd = database.partitions.upperBound
        self.isOrdered = isOrdered
        density = Double(entries) / Double(PartitionID.count)
        nextPartition = max(start.partition, database.partitions.lowerBound)
        guard start.hash > 0, database.partitions.contains(start.partition) else { return }
        open = [start]
        nextPartition += 1
    }

    /// Where the walk goes on; nil: all was looked at.
    var position: ScanCursor? {
        open.first ?? (nextPartition < partitionEnd ? ScanCursor(partition: nextPartition, hash: 0) : nil)
    }

    /// The partitions to be asked now, ascending, for `wanted` entries in all.
    mutating func step(wanted: Int) -> [ScanCursor] {
        let share = min(max(density, Self.densityMin), Double(WalkWork.entriesMax))
        let count = Int(min(Double(askedMax), max(1, (Double(wanted) / share).rounded(.up))))
        while open.count < count, nextPartition < partitionEnd {
            open.append(ScanCursor(partition: nextPartition, hash: 0))
            nextPartition += 1
        }
        return Array(open.prefix(count))
    }

    /// The answers to the last step, in its order. Returns how many of them count: in an ordered walk none behind one
    /// that is not finished, and none behind what was `wanted`; those are asked again.
    mutating func answered(_ answers: [WalkAnswer], wanted: Int) -> Int {
        let total = answers.reduce(0) { $0 + $1.count }
        density = Double(total) / Double(max(answers.count, 1))
        var taken: [ScanCursor] = []
        var count = 0
        var used = 0
        for (place, answer) in zip(open, answers) {
            guard !isOrdered || (taken.isEmpty && (used == 0 || count < wanted)) else { break }
            used += 1
            count += answer.count
            if let next = answer.next { taken.append(ScanCursor(partition: place.partition, hash: next)) }
        }
        let isCutShort = isOrdered && !taken.isEmpty && used < answers.count
        askedMax = min(PartitionID.count, 2 * (isCutShort ? used : askedMax))
        open.replaceSubrange(0..<used, with: taken)
        return used
    }
}
