import Reactor

/// When a primary may offer its role, and whether this node accepts an offer. `PartitionReplica+Handover` explains the
/// handover, and what the number of offers means.
///
/// Invariant: the offers that it remembers are those of the present primary.
struct HandoverOffers: Sendable {
    /// When a node begins to leave, this partition waits until then to offer the role or to remove the node's copy.
    private(set) var leaveTurnAt = MonotonicTime.zero
    /// When the primary last offered this node the role, and how many offers came shortly before that one.
    private var last: (at: MonotonicTime, repeats: Int)?
    /// This node was unfit and has declined an offer of its primary, which is still leaving.
    private var hasDeclinedLeaver = false

    mutating func noteLeaver(turnAt time: MonotonicTime) { leaveTurnAt = time }

    mutating func notePrimaryStays() { hasDeclinedLeaver = false }

    mutating func notePrimaryChange() {
        last = nil
        hasDeclinedLeaver = false
    }

    /// Returns whether this node wants the role. Call it once for each offer.
    ///
    /// - Parameter window: an offer within this time of the last one repeats it.
    mutating func noteOffer(
        _ fitness: HomeFitness, isFirstOwner: Bool, isPrimaryLeaving: Bool, at now: MonotonicTime, window: Interval
    ) -> Bool {
        let repeats = last.map { now < $0.at + window ? $0.repeats + 1 : 0 } ?? 0
        last = (now, repeats)
        if fitness == .fit || (fitness == .tight && isFirstOwner) { return true }
        if fitness == .tight || fitness == .full, !isFirstOwner, repeats >= 1 { return true }
        if fitness == .unable, !isFirstOwner, repeats >= 2 { return true }
        guard isPrimaryLeaving else { return false }
        // The second offer of a leaving primary is accepted, so that a drain always ends.
        defer { hasDeclinedLeaver = true }
        return hasDeclinedLeaver
    }
}
