import CacheEngine
import Cluster
package import Replication
package import Web

/// A scan of all entries, in steps. `KeyspaceWalk` covers this node's loops, and `ClusterWalk` the whole cluster. Use a
/// walk on the caller's loop, which is the loop of the client's connection.
package protocol EntryWalk: Sendable {
    /// Where the next step begins, or nil once the walk is done.
    var position: KeyspacePosition? { get }

    var stepCount: Int { get }

    /// Examines the next entries, after yielding to the loop's other work. `position` must not be nil.
    mutating func step(_ filter: KeyFilter, _ limits: WalkLimits) async throws(WalkError) -> WalkFindings
}

/// The limits of one step. A step may slightly exceed them, because keys with the same hash stay together.
package struct WalkLimits: Sendable {
    /// The most entries to return after filtering.
    package var rows = Int.max
    /// The most entries to examine.
    package var entries = Int.max

    package init(rows: Int = Int.max, entries: Int = Int.max) {
        self.rows = rows
        self.entries = entries
    }
}

package struct WalkFindings: Sendable {
    package var rows: [WalkRow] = []
    /// The number of entries examined.
    package var shown = 0
}

/// An entry that a walk has found.
package struct WalkRow: Equatable, Sendable {
    package let key: [UInt8]
    /// The hash that orders the entry within its partition.
    let hash: UInt32
    /// False if matching the key against the filter's pattern was put off, so that the caller still has to do it.
    package let isDecided: Bool
    /// Nil unless the filter has `wantsFacts` set.
    var facts: Facts?

    package var typeName: StaticString? { facts?.kind.typeName }

    /// The memory that a collected row takes in addition to its key, in bytes.
    package static let overhead = 32

    struct Facts: Equatable, Sendable {
        let kind: ValueKind
        let size: Int
        let version: Version
        let deadlines: Deadlines
        /// The entry's size in bytes, as MEMORY USAGE reports it.
        var footprint = 0
    }
}

/// A walk failed because one partition gave no usable answer, so the result would be incomplete.
package struct WalkError: Error, Equatable {
    package let ending: Forwarder.Ending
}

extension WalkError: ProblemCause {
    package var problem: Problem {
        switch ending {
        case .unanswered, .answered(.reroute), .answered(.early), .answered(.refused(.late)), .full, .stale:
            Problem(
                .deadline,
                "Some keys could not be reached in time. If the request deletes keys, others may already be gone.")
        case .copiesMissing(let absent):
            Problem(
                .deadline,
                "\(Forwarder.Ending.describeMissing(absent)). If the request deletes keys, some may already be gone.")
        case .answered, .outside: Problem(ending)
        }
    }
}
