package import Cluster
package import Replication

/// A node's report on partitions: the progress of their migration, and the state of its own copies.
package struct PartitionSummary: Equatable, Sendable {
    /// Nil: nothing is known yet, or this node has no others beside it.
    package var census: PartitionCensus?
    /// Since its start this node has once held everything whose home it is.
    package var isFilled = true
    /// It was told to own nothing: it is being drained.
    package var isLeaving = false
    /// The primaries of the homes of databases 8 to 15, and during a takeover the last ones.
    package var groupPrimaries: [DatabaseID: NodeID] = [:]
    /// Partitions that would lose something, or a copy that they can have, if it were gone. Nil: it does not leave, or
    /// nobody has looked yet.
    var needing: Int?
    /// Removed from the roster, it has handed everything over and closed its links.
    var hasDeparted = false

    /// The primary of database 8. Nil: none since the start.
    package var master: NodeID? { groupPrimaries[DatabaseID.allDurable[0].shown] }

    /// A node that has departed no longer learns who has its data, and can hand nothing over: waiting is of no use.
    mutating func note(needing count: Int) { needing = hasDeparted ? 0 : count }
}

/// When a node that has started may be asked: once it has held everything whose home it is. From then on for good. A
/// pure core.
///
/// Where nothing comes any more (a copy that finds no memory here, a link that cannot be made) waiting longer helps
/// nobody: what a node does not hold it forwards.
struct FillingGate {
    enum Look: Equatable {
        case closed
        case opens
        /// So many partitions still lack something.
        case givesUp(lacking: Int)
    }

    private(set) var isOpen = false
    private var leastLacking = Int.max
    private var progressAt: UInt64

    /// Milliseconds without headway.
    static let patience: UInt64 = 30_000

    init(now: UInt64) {
        progressAt = now
    }

    /// Looks again, while it is closed.
    mutating func look(lacking: Int, now: UInt64) -> Look {
        if lacking < leastLacking {
            leastLacking = lacking
            progressAt = now
        }
        isOpen = lacking == 0 || now >= progressAt + Self.patience
        return lacking == 0 ? .opens : isOpen ? .givesUp(lacking: lacking) : .closed
    }
}

/// When clients are told how far partitions are on their way: as it begins, once a second at most while it goes on, and
/// as it is over. A pure core.
struct MigrationProgress {
    struct News: Equatable, Sendable {
        enum Stage: String, Sendable {
            case begun, moving, over
        }

        let stage: Stage
        /// Partitions that are not yet where they belong.
        let left: Int
    }

    private var told: (left: Int, at: UInt64)?

    /// Milliseconds.
    static let interval: UInt64 = 1_000

    /// Nil: there is nothing to tell.
    mutating func look(moving left: Int, now: UInt64) -> News? {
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
