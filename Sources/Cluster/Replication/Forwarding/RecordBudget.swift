import Cluster
import DequeModule
import Reactor

/// Limits the bytes of cache records that one loop has sent to its followers and that still await their answers.
///
/// A short command can make a long record: SETBIT replicates the whole bitmap. While the budget is spent, changes wait,
/// and their partitions then take turns, one change each.
struct RecordBudget {
    /// The budget of all loops together. Each follower multiplies it, and twice as much could overflow a link.
    private static let nodeBytesMax = 8 << 20
    private static let loopBytesMin = 1 << 20
    /// A record counts for at most this long, or writes that await a missing copy would block the loop.
    static let timeMax = Interval.seconds(1)

    let bytesMax: Int
    private(set) var bytes = 0
    /// The partitions with a waiting change, in the order of their turns. `isWaiting` has the same ones.
    private var turns: Deque<PartitionID> = []
    private var isWaiting: Set<PartitionID> = []
    /// The partition that may run one change ahead of those in `turns`.
    private var current: PartitionID?

    init(loopCount: Int) { bytesMax = max(Self.loopBytesMin, Self.nodeBytesMax / loopCount) }

    var hasTurnDue: Bool { !turns.isEmpty && bytes <= bytesMax }

    func holdsBack(_ partition: PartitionID) -> Bool { isWaiting.contains(partition) }

    /// Whether a change may run now. If not, its partition gets a turn later.
    mutating func admits(_ partition: PartitionID) -> Bool {
        if bytes <= bytesMax, turns.isEmpty || current == partition {
            current = nil
            return true
        }
        if isWaiting.insert(partition).inserted { turns.append(partition) }
        return false
    }

    /// Ends the current turn, and returns the partition whose turn begins, if there is room.
    mutating func nextTurn() -> PartitionID? {
        current = hasTurnDue ? turns.removeFirst() : nil
        if let current { isWaiting.remove(current) }
        return current
    }

    mutating func charge(_ count: Int) { bytes += count }

    mutating func release(_ count: Int) { bytes -= count }
}
