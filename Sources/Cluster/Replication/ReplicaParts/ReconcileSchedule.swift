import Reactor

/// When a replica must look at its role, followers and sessions again, and what it found last time. Most inputs are
/// writes and acknowledgements, which affect none of these and so skip the reconciliation.
///
/// Invariant: the conclusions are true while no reconciliation is due. So any change that may affect them must call
/// `request`.
struct ReconcileSchedule: Sendable {
    private(set) var isRequested = true
    /// When a deadline next calls for a reconciliation. The deadlines of pending writes are not included.
    private(set) var dueAt = MonotonicTime.zero
    /// Rises with each reconciliation and stall. Other steps change neither the primary epoch nor the comparisons.
    private(set) var revision: UInt64 = 0
    /// Whether expiry and eviction must leave tombstones (cache rule: tombstones).
    private(set) var dropsLeaveTombstones = true
    /// The primary epoch, if the partition was steady; see `PartitionReplica+Steady`.
    private(set) var steadyPrimaryEpoch: PrimaryEpoch?
    private var wasBehind = false

    /// Asks for a reconciliation at the end of this step, or at once after it if that reconciliation is already
    /// running.
    @inline(__always)
    mutating func request() { isRequested = true }

    /// Requests a reconciliation if its time has come, or the copy has fallen behind or caught up.
    @inline(__always)
    mutating func noteStep(isBehind: Bool, at now: MonotonicTime) {
        if now >= dueAt || wasBehind != isBehind { isRequested = true }
    }

    mutating func noteStall() { revision += 1 }

    mutating func begin() {
        isRequested = false
        revision += 1
    }

    mutating func finish(
        steadyIn primaryEpoch: PrimaryEpoch?, isBehind: Bool, dropsLeaveTombstones: Bool, nextAt: MonotonicTime
    ) {
        steadyPrimaryEpoch = primaryEpoch
        wasBehind = isBehind
        self.dropsLeaveTombstones = dropsLeaveTombstones
        dueAt = nextAt
    }

    @inline(__always)
    func isCurrent(at now: MonotonicTime) -> Bool { !isRequested && now < dueAt }
}
