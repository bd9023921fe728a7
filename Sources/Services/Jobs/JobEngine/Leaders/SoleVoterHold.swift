import Cluster
package import Raft
package import Reactor

/// Holds back a copy that was opened as a sole voter: until some peer and all nodes within reach have reported, and
/// for as long as they oppose it (job rule: sole voter). A pure core.
///
/// A copy that became the sole voter while it was open has seen the group shrink, and needs no hold. It must not have
/// one either: during a shrink, reports that lag can seem to outvote it.
package struct SoleVoterHold: Sendable {
    package enum Stance: Hashable, Sendable {
        case serves
        /// The copy takes no requests, and exchanges no messages with other copies.
        case waits
        /// The copy has to be set aside.
        case givesWay
    }

    package private(set) var stance = Stance.waits
    private let own: RaftMember
    /// The nodes that no longer hold the copy back, unless they oppose it.
    private var heard: Set<NodeID> = []
    /// When each other node within reach counts as heard.
    private var deadlines: [NodeID: MonotonicTime] = [:]
    /// The nodes that have opposed the copy. One that is restarted meanwhile still does.
    private var opponents: Set<NodeID> = []

    /// The longest wait for a node that is present, but has not reported or is still opening its file.
    package static let reportTimeMax = Interval.seconds(10)
    /// The wait for a later manifest or roster, which takes longer to arrive than the report that hints at it.
    package static let newsTime = Interval.seconds(3)

    /// Returns nil if a copy that was opened with these members needs no hold.
    package init?(own: RaftMember, openedWith members: RaftMembers) {
        guard members.hasSoleVoter(own) else { return nil }
        self.own = own
    }

    /// Call it when the reports change, and once a second. `revision` is that of this node's manifest.
    /// `awaitsPeer`: the node has peers, and none has reported since its start.
    package mutating func reconcile(
        _ soleVoterCheck: SoleVoterCheck, revision: UInt32, awaitsPeer: Bool, at now: MonotonicTime
    ) {
        var pending: [NodeID: MonotonicTime] = [:]
        for (node, peer) in soleVoterCheck.peers where node != own.id && !heard.contains(node) {
            let deadline = min(
                deadlines[node] ?? .never, now + Self.wait(for: peer, soleVoterCheck, revision: revision))
            if deadline <= now { heard.insert(node) } else { pending[node] = deadline }
        }
        deadlines = pending

        switch soleVoterCheck.judge(soleVoter: own) {
        case .stands:
            opponents = opponents.filter(soleVoterCheck.mayYetReport)
            stance = deadlines.isEmpty && opponents.isEmpty && !awaitsPeer ? .serves : .waits
        case .staleDiskSuspected(let suspicion):
            opponents.formUnion(suspicion.opponents)
            stance = .waits
        case .outvoted: stance = .givesWay
        }
    }

    /// A link can come up between two reconciliations, and this copy must hear that peer's report before it leads it.
    package func maySend(to member: RaftMember) -> Bool { stance == .serves && heard.contains(member.id) }

    private static func wait(for peer: JobPeer, _ soleVoterCheck: SoleVoterCheck, revision: UInt32) -> Interval {
        guard case .linked(_, let report) = peer else { return reportTimeMax }
        guard let copy = report.copies[soleVoterCheck.id] else { return report.revision > revision ? newsTime : .zero }
        guard copy.logID == soleVoterCheck.logID else { return report.notes.use == .unused ? .zero : newsTime }
        guard copy.state != .opening else { return reportTimeMax }
        return copy.members.voters.allSatisfy { soleVoterCheck.listed.contains($0.id) } ? .zero : newsTime
    }
}
