/// The version of the rules by which a `JobMachine` applies entries. A log or a redo file replays by the rules of its
/// time, so no case ever goes. Only an entry raises them, because all copies must switch at the same place in the log.
package enum EntryRules: Int, Comparable, CaseIterable, Sendable {
    case basic = 2
    /// Rules of queues, plans of jobs and schedules (Job rule 46).
    case automation
    /// This version and the next one only added tables.
    case durableDatabases
    case steps
    /// Steps have checksums and events, and a job keeps its place between two of them (Job rule 63).
    case summedSteps
    /// Job rule 67.
    case strictTurns
    /// Job rule 70.
    case strictOrder
    /// Jobs may have children.
    case families
    /// Job rules 84 to 87.
    case fairTurns
    /// Job rules 90 to 96, 99 and 100.
    case safeDefaults
    /// Job rules 102 to 105.
    case gates

    package static let latest = gates

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
