package import Reactor

/// How others see a member.
package enum MemberState: UInt8, CaseIterable, Sendable {
    case alive = 0
    /// The member is silent, or its link broke. It still counts as present, and only it can refute the suspicion.
    case suspect = 1
    /// The member is presumed gone. Others take over its work.
    case unreachable = 2
    /// The member said goodbye, or was removed from the roster.
    case left = 3
}

/// Orders the claims about one member (SWIM §4.2): the claim with the higher number is newer. Only the member itself
/// raises its number, to refute accusations.
///
/// A process starts at its boot id, so a restarted node supersedes all earlier claims.
package struct Incarnation: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    /// Claims above this value are rejected. At it, only the member's own claim counts (`Membership.isLastWord`).
    package static let highest = Incarnation(rawValue: UInt64.max / 2)
    /// The incarnation of a member that was never heard of.
    package static let none = Incarnation(rawValue: 0)

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package init(startingAt boot: BootID) {
        rawValue = min(max(boot.rawValue, 1), Self.highest.rawValue)
    }

    package var next: Incarnation { Incarnation(rawValue: min(rawValue + 1, Self.highest.rawValue)) }

    package static func < (left: Incarnation, right: Incarnation) -> Bool { left.rawValue < right.rawValue }
}

/// A node of the roster as this node sees it.
package struct Member: Hashable, Sendable {
    package let id: NodeID
    /// Nil if this node has not heard of the member since starting. Such a member counts as unreachable.
    package let identity: PeerIdentity?
    package let incarnation: Incarnation
    package let state: MemberState
    /// The member's last reported loop lag.
    package let lag: Interval
    /// The time since the member's last sign of life, or nil if there was none. 0 for this node.
    package let heardAgo: Interval?
    /// The member became unreachable after a refused dial. So its process has ended, or a firewall rejects dials.
    package let wasRefused: Bool

    package init(
        id: NodeID, identity: PeerIdentity?, incarnation: Incarnation, state: MemberState, lag: Interval,
        heardAgo: Interval?, wasRefused: Bool = false
    ) {
        self.id = id
        self.identity = identity
        self.incarnation = incarnation
        self.state = state
        self.lag = lag
        self.heardAgo = heardAgo
        self.wasRefused = wasRefused
    }

    /// Whether the member is alive or suspect.
    package var isPresent: Bool { state == .alive || state == .suspect }
}

/// A change in this node's view of a member.
package struct MemberEvent: Hashable, Sendable {
    package let id: NodeID
    /// Nil if the member was never heard of.
    package let identity: PeerIdentity?
    package let incarnation: Incarnation
    /// The states before and after. Equal if only the member's process has changed.
    package let previous: MemberState
    package let state: MemberState
    package let cause: Cause

    package enum Cause: String, CaseIterable, Sendable {
        /// The member itself was heard, directly or through a relay.
        case heard
        /// The member was silent for too long.
        case silence
        /// A broken link, or a refused dial.
        case evidence
        /// Another member said so.
        case rumour
        /// The member said that it is leaving.
        case goodbye
        /// The roster has changed.
        case roster

        /// For the log. Event streams have the raw value.
        package var phrase: String {
            switch self {
            case .heard: "it answered"
            case .silence: "it has not answered in time"
            case .evidence: "the connection to it broke or was refused"
            case .rumour: "another node said so"
            case .goodbye: "it said that it stops"
            case .roster: "the list of nodes changed"
            }
        }
    }

    package init(
        id: NodeID, identity: PeerIdentity?, incarnation: Incarnation, previous: MemberState, state: MemberState,
        cause: Cause
    ) {
        self.id = id
        self.identity = identity
        self.incarnation = incarnation
        self.previous = previous
        self.state = state
        self.cause = cause
    }
}
