package import Reactor

/// Identifies a connection within this process. `LinkTable` gives odd numbers to dialled connections, and the transport
/// gives even numbers to accepted ones. Numbers are never reused.
package struct ConnectionID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package var isDialled: Bool { rawValue & 1 == 1 }

    package static func < (left: ConnectionID, right: ConnectionID) -> Bool { left.rawValue < right.rawValue }
}

/// An event that the transport reports to `LinkTable`.
package enum LinkInput: Sendable {
    /// A peer has connected. `claimed` is the node id that its key proves, or nil if no secret is configured.
    case accepted(ConnectionID, claimed: NodeID?)
    /// A dial has succeeded. If a secret is configured, the peer has proved that it knows it.
    case connected(ConnectionID)
    case dialFailed(ConnectionID, DialFailure)
    case received(ConnectionID, Frame)
    /// The connection ended without a `close` directive.
    case closed(ConnectionID, CloseCause)
    /// There was no room for a frame of the classes `gossip` or `request`.
    case undelivered(ConnectionID, Frame)
    /// The secret that authenticated the connection was removed.
    case outdated(ConnectionID)
    /// `nextDeadline` has come.
    case tick
}

/// The reason why a dial failed.
package enum DialFailure: CaseIterable, Sendable {
    /// Nothing listens on the port: the machine is up but the node is not.
    case refused
    /// There is no route to the host, or its name does not resolve.
    case unreachable
    case timedOut
    /// The nodes have no secret in common.
    case handshake
}

package enum CloseCause: Hashable, Sendable {
    /// The peer's machine reset the connection, or the kernel gave up on it.
    case reset
    /// The peer's end of stream.
    case ended
    /// The peer sent an invalid frame.
    case fault(FrameError)
    /// There was no room for a frame of the class `replication`.
    case overflow
}

/// How a link was lost, as evidence of the peer's state.
package enum LinkEvidence: CaseIterable, Sendable {
    /// The connection was reset, or ended without a GOODBYE: the process may have died.
    case reset
    case ended
    /// The peer said that it is stopping.
    case goodbye
    /// The peer has restarted, or has moved to a connection that never opened at this end.
    case replaced
    /// The peer sent invalid data.
    case fault
    /// The peer accepted frames but sent nothing for `silenceMax`.
    case silence
    /// One end closed the link on purpose.
    case closed
    /// The peer could not keep up with the replication stream.
    case overflow
}

/// Why a connection was refused.
package struct LinkRejection: Hashable, Sendable {
    package let reason: GoodbyeReason
    /// True if the peer refused, false if this node did.
    package let isByPeer: Bool
    /// For the log.
    package let detail: String

    package init(reason: GoodbyeReason, isByPeer: Bool, detail: String) {
        self.reason = reason
        self.isByPeer = isByPeer
        self.detail = detail
    }
}

/// The reason why an attempt to open a link failed.
package enum LinkObstacle: Hashable, Sendable {
    case dial(DialFailure)
    /// The peer closed the connection before it said anything.
    case closedUnheard
    case rejection(LinkRejection)
}

/// Work that `LinkTable` gives its caller, to be performed in order. The first three cases go to the transport.
package enum LinkDirective: Sendable {
    /// Connect to `to.peerAddress` and authenticate. Report `connected` or `dialFailed` within `dialTimeout`.
    case dial(ConnectionID, to: RosterNode, kind: LinkKind)
    case write(ConnectionID, Frame, class: FrameClass)
    /// Close the connection or abort its dial, and report no more inputs for it. With `afterWriting`, first flush
    /// pending writes, for at most `LinkSettings.retireTime`.
    case close(ConnectionID, afterWriting: Bool)

    /// Frames can be sent and received.
    case up(PeerIdentity, LinkKind)
    /// The link stays up on another connection between the same two processes. Frames sent on the old one may arrive
    /// late. They may also be lost, if the peer dialled because its end broke.
    case replaced(PeerIdentity, LinkKind)
    case down(PeerIdentity, LinkKind, evidence: LinkEvidence)
    /// Nothing listens at that node's address.
    case dialRefused(NodeID)
    /// A received frame for the layers above the link.
    case deliver(from: PeerIdentity, kind: LinkKind, Frame)
    /// A request frame was dropped because the queue was full.
    case undelivered(to: PeerIdentity, kind: LinkKind, Frame)
    case rejected(NodeID?, LinkRejection)
}

/// Link timeouts and delays.
package struct LinkSettings: Hashable, Sendable {
    /// Reconnect backoff: doubles each time, with jitter of 50 to 100 %.
    package var redialMin = Interval.milliseconds(100)
    package var redialMax = Interval.seconds(5)
    /// Extra delay for the node with the higher id, so that the two do not dial at once.
    package var yieldTime = Interval.milliseconds(100)
    /// Extra delay before the node that accepted the control link dials the bulk link.
    package var bulkYieldTime = Interval.seconds(1)
    /// The timeout for a dial, including its handshake.
    package var dialTimeout = Interval.seconds(3)
    /// The timeout for receiving HELLO.
    package var helloTimeout = Interval.seconds(3)
    /// An end that has written but received nothing since sends a ping after half this time, and closes the link after
    /// all of it. Well above the time that membership takes to declare a silent member unreachable.
    package var silenceMax = Interval.seconds(10)
    /// The time that a connection gets to finish when it is replaced or closed after writing.
    package var retireTime = Interval.seconds(2)
    /// How long a connection whose secret was removed stays open while waiting for a replacement.
    package var outdatedTime = Interval.seconds(30)

    package init() {}
}
