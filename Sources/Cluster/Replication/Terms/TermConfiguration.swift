package import Cluster

/// A primary's statement of which nodes have every confirmed write (cache rule: terms). Unlike the record, it counts
/// only once a majority has it, so the next primary is sure to hear of it.
package struct TermConfiguration: Hashable, Sendable {
    /// The number of the term. It is at least the time at which the term began, on the hybrid clock, so that a term of
    /// nodes that have forgotten all earlier ones is still the latest.
    package var termNumber: UInt64
    /// Increases within a term, from 1.
    package var edit: UInt32
    /// Sorted.
    package var complete: [NodeID]
    /// The roster's nodes that have joined, of which the majority is counted. Sorted.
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

/// What a node knows of a partition's terms. A clean stop saves it, and a crash loses it.
package struct TermMemory: Hashable, Sendable {
    package enum Past: UInt8, CaseIterable, Sendable {
        /// The node has crashed, so it may have lost the only copy of a write or a delete.
        case lost
        /// The node has run, or saved its copy, before the rules for terms applied.
        case presumed
        /// The node has lost nothing since a term without a veil.
        case kept
    }

    package var past: Past
    /// The highest epoch that the node has voted for.
    package var promised: UInt64 = 0
    /// The latest that the node has. Only a node that has one is a *witness*.
    package var termConfiguration: TermConfiguration?
    /// The attestation lists this copy, and the copy has had everything that was streamed before it.
    package var holdsAll = false

    package init(past: Past) {
        self.past = past
    }
}

/// A node's answer to a primary that asks for its vote.
package struct VoteResponse: Hashable, Sendable {
    /// The epoch that was asked for.
    package var termNumber: UInt64
    /// False if the node has voted for another term with this epoch or a higher one.
    package var isVote = true
    package var memory: TermMemory
    /// The attestation is from this run of the process, and not from a snapshot.
    package var isLive = false
    package var isVacant = false
    /// See `SavedReplicaState.floor`.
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
