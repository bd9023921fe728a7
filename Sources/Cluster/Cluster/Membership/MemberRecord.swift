import Reactor

/// This node's knowledge of one other roster node.
struct MemberRecord: Sendable {
    typealias Accuser = MemberClaim.Accuser

    let id: NodeID
    /// Nil if the member was never heard of ("absent"). It then counts as unreachable and is left out of gossip.
    var identity: PeerIdentity?
    var incarnation = Incarnation.none
    var state = MemberState.unreachable
    /// The nodes that suspect the member. Empty unless it is suspect.
    var accusers: [Accuser] = []
    /// The member's last reported lag.
    var lag = Interval.zero

    // The rest is local knowledge and is not gossiped.

    /// The process at the other end of the control link.
    var linked: PeerIdentity?
    /// When the control link came up.
    var linkedAt: MonotonicTime?
    /// The last sign of life, direct or relayed.
    var heardAt: MonotonicTime?
    /// When the last frame arrived on the member's current link.
    var directAt: MonotonicTime?
    /// When the last successful relayed probe was sent. Evidence against the member clears it.
    var answeredAt: MonotonicTime?
    /// When the wait for a sign of life began. Nil if the member is not present or was not probed.
    var silentSince: MonotonicTime?
    /// When relays were last asked during this silence.
    var relayedAt: MonotonicTime?
    /// When the member began to answer through relays only, which means that the link is dead but the member is not.
    var muteSince: MonotonicTime?
    /// When the member was last sent an extra heartbeat to tell it how it is seen.
    var toldAt: MonotonicTime?
    /// The first and the last refused dial since the member became suspect.
    var refusedAt: MonotonicTime?
    var refusedAgainAt: MonotonicTime?
    /// Whether the second dial after a refusal has been asked for.
    var isRedialled = false
    /// The member became unreachable after a refused dial.
    var wasRefused = false

    init(id: NodeID) {
        self.id = id
    }

    var isPresent: Bool { state == .alive || state == .suspect }

    var held: MembershipMessage.HeldView { .init(state: state, incarnation: incarnation) }

    var claim: MemberClaim? {
        identity.map { MemberClaim(identity: $0, incarnation: incarnation, state: state, accusers: accusers) }
    }

    mutating func forgetRefusals() {
        refusedAt = nil
        refusedAgainAt = nil
        isRedialled = false
    }

    /// Adds accusers that other nodes have reported. Returns false if nothing changed.
    mutating func merge(_ others: [Accuser]) -> Bool {
        var isChanged = false
        for accuser in others where add(accuser) { isChanged = true }
        return isChanged
    }

    /// A refused dial is stronger evidence than silence, so in a full list it replaces an accuser that was not refused.
    private mutating func add(_ accuser: Accuser) -> Bool {
        if let index = accusers.firstIndex(where: { $0.id == accuser.id }) {
            guard accuser.wasRefused, !accusers[index].wasRefused else { return false }
            accusers[index] = accuser
        } else if accusers.count < MemberClaim.accusersMax {
            accusers.append(accuser)
        } else {
            guard accuser.wasRefused, let index = accusers.lastIndex(where: { !$0.wasRefused }) else { return false }
            accusers[index] = accuser
        }
        return true
    }
}
