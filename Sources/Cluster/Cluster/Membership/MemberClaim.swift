/// One node's statement about a member: the unit of gossip.
package struct MemberClaim: Hashable, Sendable {
    package let identity: PeerIdentity
    package let incarnation: Incarnation
    package let state: MemberState
    /// The nodes that independently suspect the member, at most `accusersMax`. Empty unless it is suspect.
    package let accusers: [Accuser]

    /// The first accuser plus three confirmations (Lifeguard §IV-B).
    package static let accusersMax = 4

    package struct Accuser: Hashable, Sendable {
        package let id: NodeID
        /// The accuser's dial to the member was refused, so nothing listens there any more.
        package let wasRefused: Bool

        package init(id: NodeID, wasRefused: Bool) {
            self.id = id
            self.wasRefused = wasRefused
        }
    }

    package init(
        identity: PeerIdentity, incarnation: Incarnation, state: MemberState, accusers: [Accuser] = []
    ) {
        precondition(accusers.count <= Self.accusersMax, "\(accusers.count) accusers")
        self.identity = identity
        self.incarnation = incarnation
        self.state = state
        self.accusers = state == .suspect ? accusers : []
    }

    package var id: NodeID { identity.id }

    /// Whether this claim is newer: the higher incarnation wins, then the worse state. Two processes with the same
    /// incarnation (which takes a wiped directory and a coincidence) are ordered too, so that all nodes converge.
    package func supersedes(_ other: MemberClaim) -> Bool {
        let left = identity
        let right = other.identity
        if incarnation != other.incarnation { return incarnation > other.incarnation }
        if left.boot != right.boot { return left.boot > right.boot }
        if left.uid != right.uid { return left.uid > right.uid }
        return state.rawValue > other.state.rawValue
    }
}
