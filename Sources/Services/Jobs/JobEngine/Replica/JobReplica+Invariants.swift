package import Cluster
import DequeModule
import Raft
import Reactor

extension JobReplica {
    /// Call this after `takeWork`.
    package func checkInvariants() throws(BrokenInvariant) {
        try invariant(status.applied <= applying, "the copy applies only entries that it was told to")
        try invariant(applying <= max(raft.committed, committedAlone), "only committed entries are applied")
        try invariant(applying <= raft.log.lastIndex, "only entries of the log are applied")

        try invariant(proposals.isSorted { $0.position.index < $1.position.index }, "proposals are in the log's order")
        try invariant(proposals.allSatisfy { $0.position.index > status.applied }, "an applied proposal has its answer")
        try invariant(reads.isSorted { $0.round <= $1.round }, "reads are in the order of their rounds")
        try invariant(
            held.allSatisfy { $0.proposal.position.index <= raft.committed }, "only committed entries are answered")

        let appends = shortcut.uncommitted
        try invariant(Set(appends.map(\.database)).count == appends.count, "a database has one fast append at a time")

        let changes = proposals.map(\.ticket) + held.map(\.proposal.ticket) + appends.map(\.ticket)
        let tickets = changes + reads.map(\.ticket)
        try invariant(Set(tickets).count == tickets.count, "each request gets one answer")
        try invariant(changes.allSatisfy { probes[$0] == nil }, "a lease goes into the log only after its probe")

        guard partitionClock == nil else { return }
        try invariant(reads.isEmpty && appends.isEmpty && upgrading == nil, "only a leader takes requests")
        try invariant(
            proposals.allSatisfy { $0.position.index <= raft.committed },
            "a former leader keeps only committed proposals")
    }
}
