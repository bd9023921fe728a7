/// A cluster state that needs attention. It is logged as a warning and shown in the gauge `tribe_condition{name}`.
package enum ClusterCondition: String, CaseIterable, Comparable, Sendable {
    /// A member's clock is so far ahead that its times are refused.
    case clockAhead = "clock_ahead"
    /// A member's clock disagrees with most others, so the member serves nothing.
    case clockAstray = "clock_astray"
    /// This node has reached no other node since it started.
    case isolated = "isolated"
    /// Two different rosters have the same generation.
    case rosterConflict = "roster_conflict"
    /// The operator's file was changed without a higher generation.
    case rosterStaleChange = "roster_stale_change"
    /// A roster could not be saved to disk, so it is not in force.
    case rosterNotSaved = "roster_not_kept"
    /// This node is not in the current roster.
    case rosterWithoutNode = "roster_without_node"
    /// Two nodes use one id.
    case uidConflict = "uid_conflict"
    /// A member is alive, as other members say, but this node has no link to it.
    case unlinked = "unlinked"
    /// A node is refused because of its release.
    case versionRefused = "version_refused"

    package static func < (left: ClusterCondition, right: ClusterCondition) -> Bool { left.rawValue < right.rawValue }
}
