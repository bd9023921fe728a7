import CacheEngine
import Cluster

/// Plans a *walk*, a scan over the cache's partitions in steps: which ones to ask next, and where to resume in each.
///
/// Each step asks enough partitions to get the wanted number of entries, judging by the entries per partition that
/// the previous step returned. That may be a single partition, or all 1,024 if they are nearly empty.
struct WalkPlan {
    /// Whether partitions must be finished in ascending order, so that one cursor says how far the walk has come.
    let isOrdered: Bool
    /// The cursors of partitions that are begun but not finished, in ascending order.
    private var open: [ScanCursor] = []
    private var nextPartition: Int
    private let partitionEnd: Int
    /// The estimated number of entries per partition.
    private var density: Double
    /// The most partitions to ask in one step. When long keys fill an answer, its partition stays unfinished, and an
    /// ordered walk discards the answers of all later partitions. To limit that waste, the next step asks at most twice
    /// as many partitions as the last step could use.
    private var askedMax = PartitionID.count

    /// The lowest estimate of entries per partition. At this density, a step asks nearly all partitions at once.
    private static let densityMin = 1e-3

    /// - Parameter entries: the estimated number of entries in all partitions together.
    init(from start: ScanCursor = .start, in database: DatabaseID = .httpCache, isOrdered: Bool, entries: Int) {
        let start = start.in(database)
        partitionEnd = database.partitions.upperBound
        self.isOrdered = isOrdered
        density = Double(entries) / Double(PartitionID.count)
        nextPartition = max(start.partition, database.partitions.lowerBound)
        guard start.hash > 0, database.partitions.contains(start.partition) else { return }
        open = [start]
        nextPartition += 1
    }

    /// Where the walk resumes, or nil once it is done.
    var position: ScanCursor? {
        open.first ?? (nextPartition < partitionEnd ? ScanCursor(partition: nextPartition, hash: 0) : nil)
    }

    /// Returns the partitions to ask next, in ascending order, to get about `wanted` entries in total.
    mutating func step(wanted: Int) -> [ScanCursor] {
        let share = min(max(density, Self.densityMin), Double(WalkWork.entriesMax))
        let count = Int(min(Double(askedMax), max(1, (Double(wanted) / share).rounded(.up))))
        while open.count < count, nextPartition < partitionEnd {
            open.append(ScanCursor(partition: nextPartition, hash: 0))
            nextPartition += 1
        }
        return Array(open.prefix(count))
    }

    /// Takes the answers to the last step, in order, and returns how many it used. An ordered walk stops after an
    /// unfinished partition, or once it has `wanted` entries. The remaining partitions are asked again.
    mutating func consumeAnswers(_ answers: [WalkAnswer], wanted: Int) -> Int {
        let total = answers.reduce(0) { $0 + $1.count }
        density = Double(total) / Double(max(answers.count, 1))
        var taken: [ScanCursor] = []
        var count = 0
        var used = 0
        for (cursor, answer) in zip(open, answers) {
            guard !isOrdered || (taken.isEmpty && (used == 0 || count < wanted)) else { break }
            used += 1
            count += answer.count
            if let next = answer.next { taken.append(ScanCursor(partition: cursor.partition, hash: next)) }
        }
        let isCutShort = isOrdered && !taken.isEmpty && used < answers.count
        askedMax = min(PartitionID.count, 2 * (isCutShort ? used : askedMax))
        open.replaceSubrange(0..<used, with: taken)
        return used
    }
}
