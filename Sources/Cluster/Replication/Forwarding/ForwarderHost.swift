package import Cluster
package import Reactor

/// The loop around a `Forwarder`: a `Coordinator`, or a simulated node.
package protocol ForwarderHost: AnyObject {
    var moment: Moment { get }

    /// Decodes a peer's request. Throws if any of its keys lies outside `head.partition`.
    func work(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, _ head: RequestHead) throws(WireError) -> any Work

    /// Recognises a peer's GET of one key of `partition` that nothing holds up, which is most of what peers send.
    func plainRead(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, of partition: PartitionID) -> PlainRead?

    /// Runs the read, and writes the outcome that its `Work` would have.
    func run(_ read: PlainRead, in bytes: Span<UInt8>, into writer: inout WireWriter)

    /// Whether a command over several loops has reserved the partition. If so, the host calls `routesChanged` once the
    /// partition is free.
    func awaitsReservation(of partition: PartitionID) -> Bool

    /// Whether the peer sends requests faster than it reads the answers.
    func isCongested(_ peer: NodeID) -> Bool

    /// Asks for one call of `Forwarder.takeOutput` at the end of the turn.
    func flushAtEndOfTurn()

    /// Asks for a call of `Forwarder.tick` every `tickInterval`, until that returns false.
    func startTicking()
}

/// A peer's read that is answered straight into the frame, without a `Work`.
package struct PlainRead {
    package let kind: ForwardedWork.Kind
    /// The key runs from here to the end of the request's bytes.
    package let keyStart: Int
    package let countsMiss: Bool

    package init(_ kind: ForwardedWork.Kind, keyStart: Int, countsMiss: Bool = true) {
        self.kind = kind
        self.keyStart = keyStart
        self.countsMiss = countsMiss
    }
}

/// The part of a request that the forwarder does not look into. It runs on this node, or is encoded for another.
package protocol Work: AnyObject {
    var traits: WorkTraits { get }

    /// Whether it can keep a node busy for seconds, so that it must not be tried on a second one
    /// (cache rule: heavy commands).
    var isHeavy: Bool { get }

    /// Called before each `write`. Nil if the encoding would exceed `ForwardCodec.bodyMax`.
    func prepareToSend() -> ForwardedWork.Kind?

    func write(to writer: inout WireWriter)

    /// Runs on the local shard and reports to `Forwarder.handleOutcome`. A change must report within this call, so that
    /// the shard's pending changes belong to it alone. So must a durable database's request with `RequestHead.isRead`.
    func run(as number: ForwardNumber)

    /// Whether its result would do harm if this node lacked the newest contents: a counter that starts again, a lock
    /// that is taken twice, a queue that looks empty. See `ReplicaService.mayLackEntries`.
    var needsContents: Bool { get }

    /// The last call. The forwarder itself answers a peer's request.
    func finish(_ ending: Forwarder.Ending)

    /// Tells the work that the peer which sent it is no longer waiting.
    func withdraw()
}

extension Work {
    package var isHeavy: Bool { false }
    package var needsContents: Bool { false }
    package func withdraw() {}
}

package struct WorkTraits {
    /// It may change entries, so its answer waits for copies and is remembered for retries.
    package let isChange: Bool
    /// Roughly how much memory the work holds.
    let byteCount: Int
    /// The hash of its only key, if its client pipelines requests.
    let orderedKey: UInt64?
    /// It is a change that keeps its place in the `WriteLine`.
    let isInLine: Bool

    /// - Parameter fitsLine: the work is neither heavy, long nor a script, which the line would have to wait for.
    package init(isChange: Bool, byteCount: Int, orderedKey: UInt64? = nil, fitsLine: Bool = false) {
        isInLine = isChange && orderedKey != nil && fitsLine
        self.isChange = isChange
        self.byteCount = byteCount
        self.orderedKey = orderedKey
    }
}

/// The replicas of one loop's partitions, as requests see them: a `ReplicaHost`, or a stand-in in tests.
package protocol ReplicaService: AnyObject {
    /// - Parameter hops: how many nodes have forwarded the request.
    func route(_ partition: PartitionID, isRead: Bool, hops: Int) -> ReplicaRoute

    /// Looks up a request that may have run before.
    func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer

    /// Whether `answer` would return `.unknown`. This copies no outcome.
    func isUnknown(_ id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> Bool

    /// Replicates the changes that a request has just made to the shard, and later reports `token` to the observer.
    /// Call this only while `route` says `execute`. `outcome` is remembered for retries. Returns the bytes of the
    /// entries that each follower of a cache partition gets, and zero for a durable one.
    func commit(_ partition: PartitionID, id: WriteID, outcome: [UInt8], demand: AckDemand, token: WriteToken) -> Int

    /// Whether this node serves the durable database.
    func durableAccess(of partition: PartitionID) -> DurableAccess

    /// Call it just before a request of a durable database runs, so that `isClean` and `confirm` speak of it alone.
    func beginRequest(in partition: PartitionID)

    /// Whether the request that has just run has changed nothing, and seen only stored changes.
    func isClean(_ partition: PartitionID) -> Bool

    /// Confirms a read of a durable database, whose reply holds `bytes` bytes. Reports `token` once everything that the
    /// read saw is stored, and no other node has taken over.
    ///
    /// - Parameter mayOvertake: the read may be reported before changes of other keys that ran earlier.
    func confirm(_ partition: PartitionID, bytes: Int, mayOvertake: Bool, token: WriteToken)

    /// Replicates changes that no request waits for, such as entries that reads found expired.
    func commitDrops()

    /// Whether clients' requests may have waited in their sockets during a long stall (cache rule: stalls).
    var isStale: Bool { get }

    /// The same for a request that arrived earlier, at `arrival`.
    func isStale(since arrival: MonotonicTime) -> Bool

    /// Whether the other nodes have excluded this one, or its clock is astray.
    var isOutside: Bool { get }

    /// Whether the roster has no other node.
    var isAlone: Bool { get }

    /// Whether this loop serves all its partitions, with no other node to replicate to.
    var isSolo: Bool { get }

    /// Whether this node has a complete copy of the partition, as `consistency=local` requires.
    func holds(_ partition: PartitionID) -> Bool

    /// Whether this node's copy may answer a read now (cache rule: read leases). Asks for the lease, or renews it, if
    /// that is due. Call this right after `route`, which has read the clock.
    func holdsReadLease(_ partition: PartitionID) -> Bool

    /// The configured number of copies, including the primary.
    var copiesWanted: Int { get }

    /// The most copies beyond the primary that a write can demand: the number of other living nodes.
    func copiesMax(_ partition: PartitionID) -> Int

    func isPartial(_ partition: PartitionID) -> Bool

    /// Whether the primary may run a cache request. Renews its lease, and tells the observer when a wait has ended.
    /// Call it right after `route` has said `execute`.
    ///
    /// - Parameter arrival: an `inputMoment` after the request arrived, or nil for the present one.
    func cacheAccess(of partition: PartitionID, since arrival: Moment?) -> CacheAccess

    /// The time, read after all input that is being handled has arrived.
    var inputMoment: Moment { get }

    /// Cheap. See `PartitionReplica.mayLackEntries`.
    func mayLackEntries(in partition: PartitionID) -> Bool

    /// Cheap. See `PartitionReplica.hasWholeContents`.
    func hasWholeContents(of partition: PartitionID) -> Bool

    var observer: (any ReplicaObserver)? { get set }
}

package enum DurableAccess: Sendable {
    /// Another node serves the database, or this one has yet to load it or to finish a flush.
    case unserved
    case served
    /// It is served, but no change may begin (durable rule: silence).
    case silent
}

/// Receives events from the replicas, never from within a call to them.
package protocol ReplicaObserver: AnyObject {
    func writeEnded(_ token: WriteToken, _ end: WriteEnd)
    func routesChanged(_ partitions: [PartitionID])
}

package enum WriteEnd: Hashable, Sendable {
    /// This many nodes hold the write, including this one.
    case held(copies: Int)
    case refused(WriteRefusal)
}
