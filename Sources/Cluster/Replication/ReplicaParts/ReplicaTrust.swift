import Reactor

/// Whether a replica may rely on what it knows. After its start or a stall, others may have decided things without it,
/// so it stamps no writes, releases nothing and does not take over until its peers have reported (cache rule: stalls).
///
/// Invariant: a replica that mistrusts its state is not informed.
struct ReplicaTrust: Sendable {
    private(set) var isMistrusted = true
    /// From this time on, a majority would have told this node of a later primary epoch (cache rule: overruling).
    /// `.never` while the node hears no majority or mistrusts its state.
    private(set) var informedAt = MonotonicTime.never

    mutating func noteStall() {
        isMistrusted = true
        informedAt = .never
    }

    /// The peers have reported, or the wait for them is over. `noteView` must follow.
    mutating func noteRecovery() { isMistrusted = false }

    /// - Parameter time: by when a majority that is heard now will have told this node all that it knows.
    mutating func noteView(hearsMajority: Bool, informedBy time: MonotonicTime) {
        informedAt = !isMistrusted && hearsMajority ? min(informedAt, time) : .never
    }

    /// Moves the time, if there is one: forward when this node has overruled a rival, and back when a predecessor
    /// has just handed over.
    mutating func notePrimaryEpochChange(informedBy time: MonotonicTime) {
        if informedAt != .never { informedAt = time }
    }
}
