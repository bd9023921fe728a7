/// The version of the rules by which a `JobMachine` applies entries. A log or a redo file replays by the rules of its
/// time, so no case ever goes. Only an entry upgrades it, because all copies must switch at the same place in the log
/// (job rule: machine versions).
package enum MachineVersion: Int, Comparable, CaseIterable, Sendable {
    case basic = 2
    /// Rules of queues, plans of jobs and schedules.
    case automation
    /// This version and the next one only added tables.
    case durableDatabases
    case steps
    /// Steps have checksums and events, and a job keeps its place between two of them.
    case summedSteps
    /// A started job keeps its slot, and a retry may have a condition (job rules: ordered queues, late settlement).
    case strictTurns
    /// An ordered queue grants only its first ready jobs, whatever their types (job rule: ordered queues).
    case strictOrder
    /// Jobs may have children.
    case families
    /// Keys take turns, and a worker runs one suspect at a time
    /// (job rules: fair turns, admission, debounce, poison jobs).
    case fairTurns
    /// Adds sequences, reruns and unique keys by type. "Older rules" in docs/internals/formats.md has the full list.
    case safeDefaults
    /// Adds rules for jobs that wait in line (job rules: implicit sequences, cancellation holds, purges, coalesced
    /// ticks).
    case gates
    /// Adds rules for limit keys (job rules: overrides, places, costs, refunds, stalled keys), logs, larger steps and
    /// reruns of completed jobs.
    case overrides

    package static let latest = overrides

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
