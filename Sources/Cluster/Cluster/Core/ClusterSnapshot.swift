/// The cluster as this node sees it at one moment. Never changed: the next one takes its place, on every loop.
package struct ClusterSnapshot: Sendable {
    package let own: PeerIdentity
    /// In force.
    package let roster: Roster
    /// All of the roster by id, this node among them.
    package let members: [Member]
    /// Those that the roster no longer has, and that are linked until others have what only they hold.
    package let departing: [Member]
    package let placement: Placement
    /// The number of the control link to each member that has one, another after each break; see
    /// `ClusterCore.linkNumber`.
    package let links: [NodeID: UInt64]
    /// What somebody should look at, with a text for people.
    package let conditions: [(ClusterCondition, String)]
    /// Members whose clocks are not those of most.
    package let clocksAstray: [NodeID]
    /// See `ClusterCore.clockOrigins`.
    package let clockOrigins: [NodeID: Int64]
    /// Every other member was heard of, or had the time for it. From then on for good.
    package let isJoined: Bool

    package init(
        own: PeerIdentity, roster: Roster, members: [Member], departing: [Member] = [], placement: Placement,
        links: [NodeID: UInt64] = [:], conditions: [(ClusterCondition, String)],
        clocksAstray: [NodeID] = [], clockOrigins: [NodeID: Int64] = [:],
        isJoined: Bool
    ) {
        self.own = own
        self.roster = roster
        self.members = members
        self.departing = departing
        self.placement = placement
        self.links = links
        self.conditions = conditions
        self.clocksAstray = clocksAstray
        self.clockOrigins = clockOrigins
        self.isJoined = isJoined
    }

    package subscript(_ id: NodeID) -> Member? { members.first { $0.id == id } }

    /// Others refuse this node, because their roster does not have it, and nobody takes it: it is not of this cluster.
    package var isStranger: Bool { links.isEmpty && conditions.contains { $0.0 == .rosterWithoutNode } }

    /// This node's clock is not that of most others.
    package var isAstray: Bool { clocksAstray.contains(own.id) }

    /// The same with another roster, which has the same nodes.
    package func with(_ roster: Roster) -> ClusterSnapshot {
        ClusterSnapshot(
            own: own, roster: roster, members: members, departing: departing, placement: placement, links: links,
            conditions: conditions, clocksAstray: clocksAstray, clockOrigins: clockOrigins,
            isJoined: isJoined)
    }
}

extension ClusterCore {
    package var snapshot: ClusterSnapshot {
        let links = (members + departing).compactMap { member in linkNumber(of: member).map { (member.id, $0) } }
        return ClusterSnapshot(
            own: own, roster: roster, members: members, departing: departing, placement: placement,
            links: Dictionary(uniqueKeysWithValues: links),
            conditions: conditions.map { ($0.condition, $0.text) }, clocksAstray: clocksAstray,
            clockOrigins: clockOrigins, isJoined: isJoined)
    }
}
