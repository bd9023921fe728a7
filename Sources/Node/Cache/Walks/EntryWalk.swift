import Cluster
import Reactor
import Services

/// A walk over all entries, in steps: over those of this node's loops (`KeyspaceWalk`), or of the whole cluster
/// (`ClusterWalk`). Used on the home loop.
protocol EntryWalk: AnyObject, Sendable {
    /// Nil: all was shown.
    var position: KeyspacePosition? { get }

    var stepCount: Int { get }

    /// Looks at the next entries and brings what was found to `received`, at home, now or later, once. There must be a
    /// position.
    func step(
        _ filter: KeyFilter, _ limits: WalkLimits,
        received: @escaping @Sendable (Result<WalkFindings, WalkFault>) -> Void)
}

/// What one step is to bring at most, or a little more, as keys of one hash stay together.
struct WalkLimits: Sendable {
    /// Entries that the filter lets through.
    var rows = Int.max
    /// Entries looked at.
    var entries = Int.max
}

struct WalkFindings: Sendable {
    var rows: [WalkRow] = []
    /// Entries looked at.
    var shown = 0
}

/// An entry that a walk has found.
struct WalkRow: Equatable, Sendable {
    let key: [UInt8]
    /// In the order of its partition.
    let hash: UInt32
    /// False: whether the pattern matches is still to be found out.
    let isDecided: Bool
    /// Nil: nobody asked.
    var facts: Facts?

    /// What a row costs apart from its key's bytes while it is collected.
    static let overhead = 32

    struct Facts: Equatable, Sendable {
        let size: Int
        let version: Version
        let deadlines: Deadlines
    }
}

/// Why a walk ended: a partition was not answered for, so that any answer would lack what it holds.
struct WalkFault: Error, Equatable {
    let ending: Forwarder.Ending
}

extension Problem {
    init(_ fault: WalkFault) {
        switch fault.ending {
        case .unanswered, .answered(.reroute), .answered(.refused(.late)), .full, .stale:
            self.init(
                .deadline,
                "Some keys could not be reached in time. If the request deletes keys, others may already be gone.")
        case .answered, .outside: self.init(fault.ending)
        }
    }
}
