import Raft
import Reactor

/// Decides when a leader weighs a follower's missing entries against a snapshot (job rule: snapshots). A pure core.
///
/// Weighing reads all those entries, so it does not happen for each fetch. A follower that got a snapshot gets entries
/// for a long while, or a slow follower of a small, busy partition would get one snapshot after another.
struct CatchUpChoice: Sendable {
    /// Only members whose time had not come at the last fetch.
    private var weighAt: [RaftMember: MonotonicTime] = [:]

    private static let pauseAfterWeighing = Interval.seconds(5)
    private static let pauseAfterSnapshot = Interval.minutes(10)

    /// Returns whether a snapshot may replace this fetch.
    mutating func noteFetch(for member: RaftMember, at now: MonotonicTime) -> Bool {
        if let time = weighAt[member], now < time { return false }
        weighAt = weighAt.filter { now < $0.value }
        weighAt[member] = now + Self.pauseAfterWeighing
        return true
    }

    mutating func noteSnapshot(for member: RaftMember, at now: MonotonicTime) {
        weighAt[member] = now + Self.pauseAfterSnapshot
    }
}
