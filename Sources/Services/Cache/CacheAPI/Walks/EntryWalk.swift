import CacheEngine
import Cluster
package import Replication
package import Web

/// A walk over all entries, in steps: over those of this node's loops (`KeyspaceWalk`), or of the whole cluster
/// (`ClusterWalk`). Used on the home loop.
package protocol EntryWalk: Sendable {
    /// Nil: all was shown.
    var position: KeyspacePosition? { get }

    var stepCount: Int { get }

    /// Looks at the next entries, after other work of the loop has had its turn. There must be a position.
    mutating func step(_ filter: KeyFilter, _ limits: WalkLimits) async throws(WalkFault) -> WalkFindings
}

/// The limits of one step. A step may slightly exceed them, because keys with the same hash stay together.
package struct WalkLimits: Sendable {
    /// Entries that the filter lets through.
    package var rows = Int.max
    /// Entries looked at.
    package var entries = Int.max

    package init(rows: Int = Int.max, entries: Int = Int.max) {
        self.rows = rows
        self.entries = entries
    }
}

package struct WalkFindings: Sendable {
    package var rows: [WalkRow] = []
    /// Entries looked at.
    package var shown = 0
}

/// An entry that a walk has found.
package struct WalkRow: Equatable, Sendable {
    package let key: [UInt8]
    /// In the order of its partition.
    let hash: UInt32
    /// False: whether the pattern matches is still to be found out.
    package let isDecided: Bool
    /// Nil: nobody asked.
    var facts: Facts?

    package var typeName: StaticString? { facts?.kind.typeName }

    /// The memory that a collected row takes in addition to its key, in bytes.
    package static let overhead = 32

    struct Facts: Equatable, Sendable {
        let kind: ValueKind
        let size: Int
        let version: Version
        let deadlines: Deadlines
        /// The bytes that MEMORY USAGE counts. Nil if the node that has the entry does not say.
        var footprint: Int?
    }
}

/// Why a walk ended: a partition was not answered for, so that any answer would lack what it holds.
package struct WalkFault: Error, Equatable {
    package let ending: Forwarder.Ending
}

extension WalkFault: ProblemCause {
    package var problem: Problem {
        switch ending {
        case .unanswered, .answered(.reroute), .answered(.early), .answered(.refused(.late)), .full, .stale:
            Problem(
                .deadline,
                "Some keys could not be reached in time. If the request deletes keys, others may already be gone.")
        case .answered, .outside: Problem(ending)
        }
    }
}
