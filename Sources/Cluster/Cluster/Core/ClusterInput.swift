package import Reactor

/// An input to `ClusterCore`. The shell passes events on and makes no decisions.
package enum ClusterInput: Sendable {
    /// Must be the first input.
    case start
    /// The time of the last `wake` directive has come. The shell may be late, which the core treats as a stall, or
    /// early, in which case the core asks again.
    case wake
    case link(LinkInput)
    /// The operator's file was read again.
    case file(Roster)
    case settings(MembershipSettings)
    /// `persist` is done: the roster is on the disk.
    case rosterSaved(RosterVersion)
    case rosterNotSaved(RosterVersion, reason: String)
    /// The worst lag of the node's loops since the last `lag` input.
    case lag(Interval)
    /// Sends a request to another node, under a token that the caller chooses. Always followed by `answered`.
    case ask(UInt64, of: NodeID, payload: [UInt8], deadline: MonotonicTime, over: LinkKind = .control)
    /// The answer to `asked`, under the token that it came with.
    case answer(UInt64, payload: [UInt8])
    /// Sends messages to other nodes, in order. A message that cannot be sent comes back in `unsent` if its type says
    /// so (`FrameType.isHandedBack`).
    case send([PeerMessage])
    /// This node was removed from the roster, and its data is no longer needed.
    case depart
    /// The links to `LinkTable.outdatedPeers` must be closed.
    case versionRaised
    /// The node was told to stop.
    case leave
}

/// Work that `ClusterCore` gives its shell, to be performed in order.
package enum ClusterDirective: Sendable {
    /// `dial`, `write` and `close` go to the transport; `rejected` goes to the log.
    case link(LinkDirective)
    /// Save the roster to disk, then report `rosterSaved`. Directives that depend on it are held back until then.
    case persist(Roster)
    /// The outcome of a `file` input.
    case ruling(RosterKeeper.Outcome)
    case event(MemberEvent)
    /// This roster is in force.
    case roster(Roster)
    /// This placement is in force.
    case placement(Placement)
    /// This node has heard of every other member or has stopped waiting. Issued once.
    case joined
    /// A request from another node. Reply with `answer` before `deadline`, which is on this node's monotonic clock.
    case asked(UInt64, from: PeerIdentity, payload: [UInt8], deadline: MonotonicTime)
    /// The peer no longer waits for the answer to `asked`.
    case withdrawn(UInt64)
    /// The outcome of an `ask`. Issued once per request.
    case answered(UInt64, RequestOutcome)
    /// A message that another node passed to `send`.
    case message(from: PeerIdentity, over: LinkKind, FrameType, [UInt8])
    /// A message was not sent, because there was no link or its queue was full.
    case unsent(FrameType, [UInt8], to: NodeID)
    /// A link to that node, of either kind, has broken. Sent frames may have been lost.
    case lost(NodeID)
    /// A link to that node has a new connection. The node may have seen the old one break, and lost frames with it.
    case relinked(NodeID)
    /// A control link came up, went down or has another connection: `linkNumber` says which. Or
    /// `ClusterSnapshot.isUnknownToMember` has changed.
    case links
    /// `clockOrigins` has changed.
    case clocks
    /// The departing nodes on the disk may be forgotten.
    case departuresEnded
    /// A condition was raised or changed, or has ended if `text` is nil.
    case condition(ClusterCondition, text: String?)
    /// Nothing is due before this time. Replaces any earlier `wake`.
    case wake(at: MonotonicTime)
}
