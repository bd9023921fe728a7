package import Reactor

/// The timeouts and intervals of replication.
package struct ReplicationSettings: Hashable, Sendable {
    /// The longest that a new primary waits to fetch data from other nodes, since requests wait too
    /// (cache rule: catch-up).
    package var fetchTime = Interval.milliseconds(250)
    /// A write that demands no number of copies is answered after this long, with the copies it has
    /// (cache rule: acknowledgements).
    package var acknowledgeTime = Interval.milliseconds(250)
    /// How long the successor in a handover has to confirm that it is ready.
    package var offerTime = Interval.milliseconds(250)
    /// How long a leaving primary waits for the log of its durable databases, before it hands them over anyway. One
    /// that can stay waits for `mistrustTime`, and then cancels (durable rule: long responses).
    package var storeTimeMax = Interval.seconds(10)
    /// Each offer pauses the partition. So after `refusalTime` of refusals, a primary that can stay offers only this
    /// often.
    package var refusedOfferInterval = Interval.seconds(30)
    /// Longer than a node can be cold, so that it gets the role as soon as it is fit.
    package var refusalTime = Interval.seconds(75)
    /// How long a stand-in follows before it is also sent the older data. Most absent owners come back sooner
    /// (cache rule: acknowledgements).
    package var fillAfter = Interval.seconds(30)
    /// The interval between two comparisons of a copy (cache rule: anti-entropy).
    package var compareInterval = Interval.seconds(10)
    /// A session that hears nothing for this long is abandoned. A lagging follower is probed this often.
    package var sessionTime = Interval.seconds(2)
    /// After a session times out, the next one waits twice as long, up to this. Entries may be large and the link slow.
    package var sessionTimeMax = Interval.minutes(1)
    /// A pull that receives no part for this long is abandoned.
    package var partTime = Interval.seconds(10)
    /// The delay before a session is retried, or a poll for a lease is repeated.
    package var retryTime = Interval.milliseconds(100)
    /// Tombstones are kept for this long after all nodes know of them (cache rule: tombstones). A node that surrenders
    /// its copy is also passed over for this long.
    package var settlingTime = Interval.minutes(1)
    /// A read lease ends this long after it was asked for (cache rule: read leases).
    package var readLeaseTime = Interval.milliseconds(200)
    /// The primary waits this long after a grant, which allows for clocks that run at different speeds.
    package var readLeaseWait = Interval.milliseconds(205)
    /// The same from the start of a primary epoch, for the grants of the last primary.
    package var inheritedLeaseWait = Interval.milliseconds(205)
    /// The longest that a copy answers no reads while it waits for the rest of a large write.
    package var tornTime = Interval.seconds(1)
    /// How long a write's outcome is remembered: a second longer than the write may be retried (cache rule: retries).
    package var memoryTime: Interval = ForwardDeadline.changeTimeMax + .seconds(1)
    /// How long a node that has started or stalled waits for its peers' state (cache rule: stalls). Also the delay
    /// before a failed handover is retried.
    package var mistrustTime = Interval.seconds(1)
    /// A node that has heard a majority for this long knows every primary epoch that the majority follows
    /// (cache rule: overruling).
    package var informTime = Interval.seconds(1)
    /// How long a new primary waits for nodes that are present and may prove its contents (cache rule: elections).
    package var proofTime = Interval.seconds(5)
    /// How long unproven entries stay hidden before they are cleared (cache rule: hidden entries).
    package var hiddenTimeMax = Interval.minutes(1)
    /// How long a former primary, or a copy under its lease, may answer after a voter has left it
    /// (cache rule: majority lease).
    package var rivalTime = Interval.milliseconds(410)
    /// Requests wait this long for a lost majority to return, before they are refused.
    package var minorityPatience = Interval.seconds(1)
    /// This node has loaded the snapshot that it wrote as it stopped.
    package var isAfterCleanStop = false

    package init() {}
}

/// Limits for one partition on one node.
package enum ReplicationLimits {
    /// Writes whose answers wait for copies. At this limit the primary takes no more.
    package static let pendingMax = 1 << 12
    /// A new primary fetches from the complete copies, and from this many living nodes in placement order.
    package static let fetchPeersMax = 16
    /// Outcomes that a partition usually remembers. Beyond this the oldest are dropped, and a retry of a write from
    /// that time is refused.
    package static let cachedRepliesUsual = 1 << 16
    /// The minimum time that an outcome is kept, unless `cachedRepliesMax` is reached. A peer's first try looks like a
    /// retry and clocks may differ by half a second, so less would refuse first tries on a hot key.
    package static let cachedReplyTimeMin = Interval.milliseconds(1_500)
    package static let cachedRepliesMax = 1 << 20
    package static let cachedRepliesPerMessage = 1 << 10
    /// Bytes in one message on the control link, so that it fits one frame. A single record may be longer.
    package static let controlBytes = 60 << 10
    /// Bytes of entries in one message on the bulk link. A single entry may be longer.
    package static let bulkBytes = 256 << 10
    /// Bytes of messages that wait for trees to be pulled. A follower that exceeds this gives up its stream.
    package static let backlogBytesMax = 256 << 20
    /// Bytes of long outcomes that a partition remembers. The oldest are dropped first.
    package static let longOutcomesBytesMax = 8 << 20
}
