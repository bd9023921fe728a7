package import Cluster

/// A primary's list of the nodes that have every acknowledged write, like Kafka's in-sync replica set
/// (cache rule: terms). The gossiped `PartitionRecord` has such a list too, but this one counts only once a majority
/// has it. So the next primary, which needs a majority's votes, is sure to hear of it.
package struct TermConfiguration: Hashable, Sendable {
    /// At least the time at which the term began, on the hybrid clock. So even nodes that have forgotten all earlier
    /// terms begin a later one.
    package var termNumber: UInt64
    /// Counts the changes within a term, from 1.
    package var edit: UInt32
    /// The nodes whose copies are in sync. Sorted.
    package var complete: [NodeID]
    /// The configured nodes that have joined, of which the majority is counted. Sorted.
    package var voters: [NodeID]
    /// Entries up to this version may have been replaced or deleted, and are hidden (cache rule: hidden entries).
    package var hiddenThrough: Version?
    /// False while the primary's lease may come from a node that follows a rival (cache rule: majority lease).
    package var allowsCopyReads: Bool

    package init(
        termNumber: UInt64, edit: UInt32, complete: [NodeID], voters: [NodeID], hiddenThrough: Version? = nil,
        allowsCopyReads: Bool = true
    ) {
        self.termNumber = termNumber
        self.edit = edit
        self.complete = complete
        self.voters = voters
        self.hiddenThrough = hiddenThrough
        self.allowsCopyReads = allowsCopyReads
    }

    func isBefore(_ other: TermConfiguration) -> Bool { (termNumber, edit) < (other.termNumber, other.edit) }
}

/// A node's knowledge of a partition's terms, like Raft's hard state. But the cache syncs nothing to disk: a clean stop
/// saves this, and a crash loses it.
package struct TermMemory: Hashable, Sendable {
    /// Whether the node still has all that it once had. A crash makes it `lost` even if an older snapshot is loaded,
    /// and so does a first start, which a node cannot tell from a start on an empty disk.
    package enum Past: UInt8, CaseIterable, Sendable {
        /// The node has crashed, so it may have lost the only copy of a write or a delete.
        case lost
        /// The node has run, or saved its copy, before the rules for terms applied. Its copy is presumed intact.
        case presumed
        /// The node has lost nothing since a term that hid no entries.
        case kept
    }

    package var past: Past
    /// The highest term number that the node has voted for. It never falls, or an outdated primary could get a vote.
    package var promised: UInt64 = 0 {
        didSet { precondition(promised >= oldValue, "a promise fell from \(oldValue) to \(promised)") }
    }
    /// The latest that the node has: `termNumber <= promised`. Nil after a crash, until a primary sends one.
    package var termConfiguration: TermConfiguration?
    /// The configuration lists this copy as complete, and the copy has applied everything that was streamed before it.
    package var holdsAll = false

    package init(past: Past) {
        self.past = past
    }
}

/// A node's response to a primary that asks for its vote. Unlike in Raft, a voter does not compare logs. It tells what
/// it knows, and the primary works out whether its own contents are current.
package struct VoteResponse: Hashable, Sendable {
    /// The term that was asked for.
    package var termNumber: UInt64
    /// False if the node has voted for another primary in this term, or for a later term.
    package var isGranted = true
    package var memory: TermMemory
    /// The configuration is from this run of the process, and not from a snapshot.
    package var isFromThisRun = false
    /// The copy has no entries and no tombstones.
    package var isVacant = false
    /// The node has forgotten its tombstones up to this time. See `SavedReplicaState.floor`.
    package var floor: UInt64 = 0
    /// No version in this copy is later.
    package var newestTime: UInt64 = 0
    /// The nodes that may hold a lease which this node granted before it left the last primary. Sorted.
    package var leaseHolders: [NodeID] = []
    /// In how many milliseconds those leases, and all that depend on them, have ended.
    package var leasesEndIn: UInt16 = 0

    package init(termNumber: UInt64, memory: TermMemory) {
        self.termNumber = termNumber
        self.memory = memory
    }
}
