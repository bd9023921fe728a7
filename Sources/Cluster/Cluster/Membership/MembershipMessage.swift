package import Reactor

/// A message of the membership protocol, sent in a `membership` frame on the control link.
package enum MembershipMessage: Hashable, Sendable {
    case heartbeat(Heartbeat)
    case relay(RelayedProbe)
    /// The hash of the sender's view. A receiver with a different hash replies with its state.
    case exchange(viewHash: UInt64)
    case state(MembershipState)
    case roster(RosterMessage)
    case departing(Departure)

    /// A node's one-way report on itself, sent each round to all peers (or to some, in a large cluster).
    package struct Heartbeat: Hashable, Sendable {
        /// Number of the round, since the sender started.
        package var sequence: UInt64
        package var incarnation: Incarnation
        /// `left` if the sender is leaving, otherwise `alive`.
        package var state: MemberState
        /// The sender's loop lag.
        package var lag: Interval
        package var payload: HeartbeatPayload
        /// The sender's or a third node's view of the receiver, which the receiver may have to refute.
        package var held: HeldView
        /// The receiver sends a heartbeat back at once.
        package var wantsAnswer: Bool
        package var claims: [MemberClaim]

        package init(
            sequence: UInt64, incarnation: Incarnation, state: MemberState = .alive, lag: Interval = .zero,
            payload: HeartbeatPayload, held: HeldView, wantsAnswer: Bool = false, claims: [MemberClaim] = []
        ) {
            self.sequence = sequence
            self.incarnation = incarnation
            self.state = state
            self.lag = lag
            self.payload = payload
            self.held = held
            self.wantsAnswer = wantsAnswer
            self.claims = claims
        }
    }

    /// A view of a member: `state` at `incarnation`. A member that was never heard of is `unreachable` at `.none`.
    package struct HeldView: Hashable, Sendable {
        package var state: MemberState
        package var incarnation: Incarnation

        package init(state: MemberState, incarnation: Incarnation) {
            self.state = state
            self.incarnation = incarnation
        }
    }

    /// A probe over a third node (SWIM §3.1), in four steps: origin asks relay, relay probes target, target answers
    /// relay, relay answers origin. Relays remember nothing.
    package struct RelayedProbe: Hashable, Sendable {
        package var step: Step
        package var origin: NodeID
        package var target: NodeID
        /// The origin's monotonic time when it asked, which the others just echo. An answer proves that the target was
        /// alive at that time.
        package var askedAt: MonotonicTime
        /// The origin's view of the target, so that the target can refute it.
        package var held: HeldView
        /// The target's claim about itself. Set only in `answer` and `result`.
        package var claim: MemberClaim?

        package enum Step: UInt8, CaseIterable, Sendable {
            case ask = 0
            case probe = 1
            case answer = 2
            case result = 3
        }

        package init(
            step: Step, origin: NodeID, target: NodeID, askedAt: MonotonicTime, held: HeldView,
            claim: MemberClaim? = nil
        ) {
            self.step = step
            self.origin = origin
            self.target = target
            self.askedAt = askedAt
            self.held = held
            self.claim = claim
        }
    }

    /// All or some of the claims that a node holds.
    package struct MembershipState: Hashable, Sendable {
        package var claims: [MemberClaim]
        /// Asks the receiver to reply with its own state.
        package var wantsReturn: Bool

        /// The most claims in one message. A larger state is split.
        package static let claimsMax = 250

        package init(claims: [MemberClaim], wantsReturn: Bool) {
            self.claims = claims
            self.wantsReturn = wantsReturn
        }
    }

    /// Announces a node that was removed from the roster but is still present, for peers that never had the old roster.
    package struct Departure: Hashable, Sendable {
        package let node: RosterNode
        /// The longest that the node may stay.
        package let timeLeft: Interval
        package let claim: MemberClaim

        /// `claim` must be about `node`.
        package init(node: RosterNode, timeLeft: Interval, claim: MemberClaim) {
            self.node = node
            self.timeLeft = timeLeft
            self.claim = claim
        }
    }

    /// A roster is sent in parts, each requested separately.
    package enum RosterMessage: Hashable, Sendable {
        case want(RosterVersion, part: Int)
        case part(RosterVersion, part: Int, of: Int, text: [UInt8])

        /// The size of every part but the last. A roster of `RosterText.bytesMax` has 32 parts.
        package static let partBytes = 32 << 10
        package static let partsMax = RosterText.bytesMax / partBytes
    }
}

/// Data that heartbeats carry for other cores.
package struct HeartbeatPayload: Hashable, Sendable {
    /// The sender's hybrid clock: milliseconds in the upper 48 bits, as `Version.time`.
    package var clock: UInt64
    package var roster: RosterVersion
    /// The sender's placement epoch.
    package var epoch: UInt64
    /// The sender's wall clock. Unlike `clock`, it is not affected by other nodes.
    package var wall: WallTime
    /// Members whose clocks are ahead of the sender's by more than `HybridClock.aheadMax`.
    package var ahead: [NodeID]

    package init(clock: UInt64, roster: RosterVersion, epoch: UInt64, wall: WallTime = .zero, ahead: [NodeID] = []) {
        self.clock = clock
        self.roster = roster
        self.epoch = epoch
        self.wall = wall
        self.ahead = ahead
    }

    /// The most entries in `ahead`. More would point to a different problem.
    package static let aheadMax = 32
}

/// Work that `Membership` gives its caller.
package enum MembershipDirective: Hashable, Sendable {
    case send(MembershipMessage, to: NodeID)
    /// Dial without waiting for the backoff, because a refusal is evidence.
    case dialNow(NodeID)
    case closeLinks(NodeID)
    case event(MemberEvent)
    /// This peer uses the id of a member that is still heard.
    case conflict(PeerIdentity)
}
