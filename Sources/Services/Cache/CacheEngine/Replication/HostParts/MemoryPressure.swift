import Reactor

/// A loop's last reading of its node's memory, and the time of the next (cache rule: eviction).
///
/// Invariant: copies are given up only after two checks in a row have found an excess, because a list that is being
/// renamed is briefly charged twice.
struct MemoryPressure {
    /// Whether a copy on this loop has missed a write because memory ran out, and has not been given up yet.
    private(set) var isOverfull = false
    private(set) var isNearlyFull = false
    private var checkedAt = MonotonicTime.zero
    private var excessCheckedAt = MonotonicTime.zero
    /// Whether the last check for an excess found one.
    private var hadExcess = false
    /// The index of the replica whose turn it last was to report.
    private var reportedIndex = 0

    private static let checkInterval = ReplicaHost.runInterval
    /// The time between checks for too many tombstones or copies.
    private static let excessInterval = Interval.seconds(1)

    /// Returns whether a check is due, which then counts as made.
    mutating func beginCheck(at now: MonotonicTime) -> Bool {
        guard now >= checkedAt + Self.checkInterval else { return false }
        checkedAt = now
        return true
    }

    /// The check has asked for all overfull copies to be dismissed, and found this share of the budget used.
    mutating func finishCheck(percent: UInt8) {
        isOverfull = false
        isNearlyFull = percent > MemoryLimits.samplingPressure
    }

    /// Messages of peers have been applied, which may have found no room.
    mutating func noteInputs(isOverfull: Bool) { self.isOverfull = isOverfull }

    mutating func beginExcessCheck(at now: MonotonicTime) -> Bool {
        guard now >= excessCheckedAt + Self.excessInterval else { return false }
        excessCheckedAt = now
        return true
    }

    /// Returns whether copies must be given up.
    mutating func finishExcessCheck(percent: UInt8) -> Bool {
        let hasExcess = percent > MemoryLimits.pressureMax
        defer { hadExcess = hasExcess }
        return hasExcess && hadExcess
    }

    /// The replicas take turns, because each report reaches only one loop of a primary.
    mutating func nextReporter(of count: Int) -> Int {
        reportedIndex = (reportedIndex + 1) % count
        return reportedIndex
    }
}
