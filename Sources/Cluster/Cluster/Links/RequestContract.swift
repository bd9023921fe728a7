package import Reactor

/// The outcome of a request to a peer.
package enum RequestOutcome: Hashable, Sendable {
    case answer([UInt8])
    /// The deadline has passed. The request may have been executed.
    case timedOut
    /// The link was lost before the answer arrived. The request may have been executed.
    case linkLost
    /// The request was not sent, because there is no link.
    case noLink
    /// The request was not sent or not accepted, because too many are in flight or the peer reads too slowly.
    case refused
}

/// Work that `RequestTable` gives its caller.
package enum RequestDirective: Sendable {
    /// Send a frame of class `request` over the control link. Call `undelivered` if the link is down or full.
    case send(Frame, to: NodeID)
    /// The request with this token has ended.
    case answered(UInt64, RequestOutcome)
    /// A peer's request. Call `answer` with this token before `deadline`, which is on this node's monotonic clock.
    case asked(UInt64, from: PeerIdentity, payload: [UInt8], deadline: MonotonicTime)
    /// The peer no longer waits for the answer to `asked`.
    case withdrawn(UInt64)
}
