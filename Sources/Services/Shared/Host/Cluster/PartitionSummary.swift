package import Cluster
import Reactor
package import Replication

/// A node's report on partitions: the progress of their migration, and the state of its own copies.
package struct PartitionSummary: Equatable, Sendable {
    /// Nil if nothing is known yet, or if this node is alone.
    package var partitionCounts: PartitionCounts?
    /// True once this node has received all the partitions that it owns, or has given up waiting. See `FillingGate`.
    package var isFilled = true
    /// Whether the node is being drained.
    package var isLeaving = false
    /// The primary of the home of each durable database. During a takeover, the last known one.
    package var databasePrimaries: [DatabaseID: NodeID] = [:]
    /// The number of partitions that would lose data, or a copy that they could otherwise have, if this node stopped
    /// now. Nil if it is not leaving, or has not counted them yet.
    var needing: Int?
    /// The node was removed from the roster, has handed everything over, and has closed its links.
    var hasDeparted = false

    /// The primary of databases 0 and 8, or nil if there has been none since this node started.
    package var master: NodeID? { databasePrimaries[.durableZero] }

    /// A node that has departed no longer learns who has its data, and can hand nothing over: waiting is of no use.
    mutating func note(needing count: Int) { needing = hasDeparted ? 0 : count }
}

/// Decides when a starting node is ready for requests: once it holds all the partitions that it owns. The gate then
/// stays open. A pure core.
///
/// The gate also opens if the transfer stalls, for example when a copy does not fit in memory or a link cannot be made.
/// Waiting longer would not help, and the node forwards requests for data that it lacks.
struct FillingGate {
    enum Look: Equatable {
        case closed
        case opens
        /// The gate opens although this many partitions are incomplete.
        case givesUp(lacking: Int)
    }

    private(set) var isOpen = false
    private var leastLacking = Int.max
    private var progressAt: MonotonicTime

    /// The gate gives up after this long without progress.
    static let patience = Interval.seconds(30)

    init(now: MonotonicTime) {
        progressAt = now
    }

    /// Takes the current number of incomplete partitions. Call it only while the gate is closed.
    mutating func recordProgress(lacking: Int, now: MonotonicTime) -> Look {
        if lacking < leastLacking {
            leastLacking = lacking
            progressAt = now
        }
        isOpen = lacking == 0 || now >= progressAt + Self.patience
        return lacking == 0 ? .opens : isOpen ? .givesUp(lacking: lacking) : .closed
    }
}

/// Decides when clients are told about a migration: when it begins, at most once a second while it runs, and when it
/// ends. A pure core.
struct MigrationProgress {
    struct News: Equatable, Sendable {
        enum Stage: String, Sendable {
            case begun, moving, over
        }

        let stage: Stage
        /// Partitions that are not yet where they belong.
        let left: Int
    }

    private var told: (left: Int, at: MonotonicTime)?

    static let interval = Interval.seconds(1)

    /// Returns nil if there is nothing to report.
    mutating func recordProgress(moving left: Int, now: MonotonicTime) -> News? {
        guard left > 0 else {
            defer { told = nil }
            return told.map { _ in News(stage: .over, left: 0) }
        }
        guard let last = told else {
            told = (left, now)
            return News(stage: .begun, left: left)
        }
        guard left != last.left, now >= last.at + Self.interval else { return nil }
        told = (left, now)
        return News(stage: .moving, left: left)
    }
}
