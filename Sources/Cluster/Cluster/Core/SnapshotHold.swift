package import Reactor

/// Decides when the services get the next `ClusterSnapshot`. A pure core.
///
/// Each snapshot keeps the loop busy with all partitions. A death would bring two, the first of which would delay the
/// verdict. So a snapshot whose only news is "the link broke, and the member is suspect" is held back briefly, which to
/// the services looks like a slow network. A new link ends the hold, as does news of another member or of the roster.
package struct SnapshotHold: Sendable {
    private var linkChanges = 0
    private var lost: NodeID?
    private var suspect: NodeID?
    private var hasOtherNews = false
    private var end = MonotonicTime.zero

    /// The verdict on a broken link usually comes within three.
    private static let suspectTime = Interval.milliseconds(25)
    /// The verdict must leave first, or the survivors would do their work one after the other.
    private static let verdictTime = Interval.milliseconds(3)

    package init() {}

    /// The snapshot waits until this time, if any. Begin with a new hold after each snapshot.
    package var until: MonotonicTime? {
        suspect != nil && suspect == lost && linkChanges == 1 && !hasOtherNews ? end : nil
    }

    package mutating func noteLinkChange() { linkChanges += 1 }

    package mutating func noteLoss(of node: NodeID) { lost = node }

    package mutating func noteRoster() { hasOtherNews = true }

    package mutating func note(_ event: MemberEvent, at now: MonotonicTime) {
        if suspect == nil, event.state == .suspect, event.cause == .evidence {
            suspect = event.id
            end = now + Self.suspectTime
        } else if suspect == event.id, event.state == .unreachable {
            end = now + Self.verdictTime
        } else {
            hasOtherNews = true
        }
    }
}
