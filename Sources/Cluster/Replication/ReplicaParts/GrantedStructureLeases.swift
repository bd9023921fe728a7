import Reactor

/// The structure leases that this node has granted, as a voter. A new primary must wait until those of its
/// predecessors have ended, or a deposed primary could still make newer versions than its own.
///
/// Invariant: `toOthersUntil <= until`, and neither decreases. Both are on the wall clock of the primary that asked.
struct GrantedStructureLeases: Sendable {
    /// The end of the last lease to any primary.
    private var until = WallTime.zero
    /// The same for primaries before the present one.
    private(set) var toOthersUntil = WallTime.zero

    mutating func noteGrant(until end: WallTime) { until = max(until, end) }

    mutating func notePrimaryChange() { toOthersUntil = until }
}
