/// The cluster as this node sees it at one moment. Immutable: the next snapshot replaces it on every loop.
package struct ClusterSnapshot: Sendable {
    package let own: PeerIdentity
    /// The roster in force.
    package let roster: Roster
    /// All roster nodes, including this one, sorted by id.
    package let members: [Member]
    /// Nodes that were removed from the roster and stay linked until they have handed off their data.
    package let departing: [Member]
    package let placement: Placement
    /// The number of each member's control link, which changes after each break; see `ClusterCore.linkNumber`.
    package let links: [NodeID: UInt64]
    /// The conditions that need attention, each with a message for the operator.
    /// The version of the peer protocol on each of `links`.
    private let linkVersions: [NodeID: UInt16]
    package let conditions: [(ClusterCondition, String)]
    /// Members whose clocks disagree with most others.
    package let clocksAstray: [NodeID]
    /// See `ClusterCore.clockOrigins`.
    package let clockOrigins: [NodeID: Int64]
    /// Whether this node has heard of every other member or has stopped waiting. Once true, it stays true.
    package let isJoined: Bool
    /// Whether a member refuses this node because that member's roster is older, and lacks it.
    package let isUnknownToMember: Bool

    package init(
        own: PeerIdentity, roster: Roster, members: [Member], departing: [Member] = [], placement: Placement,
        links: [NodeID: UInt64] = [:], linkVersions: [NodeID: UInt16] = [:], conditions: [(ClusterCondition, String)],
        clocksAstray: [NodeID] = [], clockOrigins: [NodeID: Int64] = [:],
        isJoined: Bool, isUnknownToMember: Bool = false
    ) {
        self.own = own
        self.roster = roster
        self.members = members
        self.departing = departing
        self.placement = placement
        self.links = links
        self.linkVersions = linkVersions
        self.conditions = conditions
        self.clocksAstray = clocksAstray
        self.clockOrigins = clockOrigins
        self.isJoined = isJoined
        self.isUnknownToMember = isUnknownToMember
    }

    package subscript(_ id: NodeID) -> Member? { members.first { $0.id == id } }

    /// Whether the node is linked, and can read the messages that are new in this release.
    package func speaksLatest(_ id: NodeID) -> Bool { linkVersions[id] == Hello.versionsSpoken.upperBound }

    /// This node is outside the cluster: peers refuse it because it is not in their roster, and none accepts it.
    package var isUnauthenticated: Bool { links.isEmpty && conditions.contains { $0.0 == .rosterWithoutNode } }

    /// This node's clock disagrees with most others.
    package var isAstray: Bool { clocksAstray.contains(own.id) }

    /// A copy with another roster, which must have the same nodes.
    package func with(_ roster: Roster) -> ClusterSnapshot {
        ClusterSnapshot(
            own: own, roster: roster, members: members, departing: departing, placement: placement, links: links,
            linkVersions: linkVersions, conditions: conditions, clocksAstray: clocksAstray, clockOrigins: clockOrigins,
            isJoined: isJoined, isUnknownToMember: isUnknownToMember)
    }
}

extension ClusterCore {
    var isUnknownToMember: Bool {
        links.peers.contains {
            if case .rejection(let rejection) = $0.obstacle {
                rejection.reason == .rosterOutdated && rejection.isByPeer
            } else {
                false
            }
        }
    }

    package var snapshot: ClusterSnapshot {
        let links = (members + departing).compactMap { member in linkNumber(of: member).map { (member.id, $0) } }
        let versions = links.compactMap { id, _ in self.links.version(of: id).map { (id, $0) } }
        return ClusterSnapshot(
            own: own, roster: roster, members: members, departing: departing, placement: placement,
            links: Dictionary(uniqueKeysWithValues: links), linkVersions: Dictionary(uniqueKeysWithValues: versions),
            conditions: conditions.map { ($0.condition, $0.text) }, clocksAstray: clocksAstray,
            clockOrigins: clockOrigins, isJoined: isJoined, isUnknownToMember: isUnknownToMember)
    }
}
