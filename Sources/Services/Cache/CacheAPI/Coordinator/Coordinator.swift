package import CacheEngine
package import Cluster
package import Host
package import Reactor
package import Replication

/// Hosts one loop's `Forwarder`, which decides whether a request runs here, goes to another node, or waits. The
/// coordinator gives the forwarder the clock, the shard and access to the links to other nodes.
///
/// The HTTP and Redis handlers bring a request to the loop of its partition. They run the request themselves if
/// `mayRun` allows that, and otherwise submit it to the forwarder as `Work`.
package final class Coordinator: @unchecked Sendable {
    // Used on its own loop only. Other threads hold a reference only to schedule calls on that loop.

    package let loop: EventLoop
    package let node: NodeContext
    package let shard: CacheShard
    package let keyspace: ShardKeyspace
    package let replicas: any ReplicaService
    package let forwarder: Forwarder
    /// Decodes forwarded Redis commands. Set before the first request, and nil if the node does not serve Redis
    /// commands.
    package var commands: (any CommandDecoder)?
    /// The same as `replicas`, except in tests of the forwarder.
    let replicaHost: ReplicaHost?
    private let port: ForwardPort
    private var timer: LoopTimer?
    private var willCommitDrops = false

    init(loop: EventLoop, node: NodeContext, replicas: any ReplicaService, port: ForwardPort) {
        loop.assertInLoop()
        self.loop = loop
        self.node = node
        self.replicas = replicas
        replicaHost = replicas as? ReplicaHost
        self.port = port
        shard = node.cache.shards[loop.index]
        keyspace = shard.lendKeyspace()
        var random = SystemRandom()
        forwarder = Forwarder(
            loop: loop.index, of: node.loopSet.loops.count,
            firstID: WriteID(high: random.next(), low: random.next() >> 17))
        forwarder.connect(host: self, replicas: replicas)
    }

    /// Whether every request for this loop's non-durable partitions may run at once, without the forwarder. That is so
    /// if there is no other node and no earlier request is waiting. The answer holds until the loop handles its next
    /// input.
    package var mayRunCacheAtOnce: Bool {
        guard replicas.isSolo, !forwarder.hasParked else { return false }
        commitDropsAtEndOfTurn()
        return true
    }

    /// Whether a read may run on this node at once. The primary may run it. So may a complete (in-sync) copy, if it
    /// holds a read lease.
    ///
    /// - Parameter isLocal: the client asked for `consistency=local`, so any complete copy may answer.
    package func mayRead(_ partition: PartitionID, isLocal: Bool = false, usesLease: Bool = true) -> Bool {
        guard (isLocal && replicas.holds(partition)) || forwarder.mayRead(partition, usesLease: usesLease),
            !keyspace.isReserved(partition)
        else { return false }
        commitDropsAtEndOfTurn()
        return true
    }

    /// Whether a request may run at once, without the forwarder.
    package func mayRun(_ partition: PartitionID, isRead: Bool, isLocal: Bool) -> Bool {
        mayRunAtOnce(partition) ? !keyspace.isReserved(partition) : isRead && mayRead(partition, isLocal: isLocal)
    }

    /// The nodes of the roster that are unreachable or have left.
    package var absentNodes: [NodeID] { ForwardPeers(LoopParts.of(loop).cluster.view.snapshot).absent }

    /// Submits `work`, and calls `completion` once on this loop, now or later. `time` is the client's timeout.
    ///
    /// - Parameter usesLease: the work is a read that a copy may run under a read lease.
    package func submit(
        _ partition: PartitionID, isRead: Bool, usesLease: Bool = false, time: Interval, isPatient: Bool = false,
        client: ClientPresence? = nil, readLine: ReadLine? = nil, _ work: any CoordinatedWork,
        completion: @escaping @Sendable (Forwarder.Ending) -> Void
    ) {
        if usesLease, hasOthers, mayRead(partition) {
            let outcome = shard.assumeIsolated { work.run(on: $0, node) }
            return completion(.answered(.done(WorkOutcome(bytes: outcome))))
        }
        forwarder.submit(
            partition, isRead: isRead, time: time, isPatient: isPatient, client: client, readLine: readLine,
            PlainWork(work, in: partition, on: self, completion: completion))
    }

    /// Like `submit`, for a database that has a `directHost`. The work is never tried again.
    ///
    /// - Parameter time: how long it may wait for the log. Nil is no limit.
    package func runDirectly(
        _ work: any CoordinatedWork, at host: DurableHost, time: Interval?,
        completion: @escaping (Forwarder.Ending) -> Void
    ) {
        let deadline = time.map { loop.monotonicNow + $0 }
        host.beginRequest()
        let outcome = host.write { shard.assumeIsolated { work.run(on: $0, node) } }
        loop.refreshTime()
        guard !host.isClean else { return completion(.answered(.done(WorkOutcome(bytes: outcome)))) }
        host.whenStored(bytes: outcome.count, deadline: deadline) { [isChange = work.isChange] isStored in
            completion(isStored ? .answered(.done(WorkOutcome(bytes: outcome))) : .unanswered(mayStand: isChange))
        }
    }

    /// At the end of this turn of the loop, replicates the changes that no write request made, such as the removal of
    /// entries that a read found expired.
    package func commitDropsAtEndOfTurn() {
        guard !willCommitDrops else { return }
        willCommitDrops = true
        loop.atEndOfTurn { [self] in
            willCommitDrops = false
            replicas.commitDrops()
        }
    }
}

/// Decodes the Redis commands that peers forward. The cache module does not know Redis commands, so the Redis service
/// implements this protocol.
package protocol CommandDecoder: AnyObject {
    /// Decodes one short command about one key of `partition`. Returns nil if the bytes are anything else.
    func keyCommand(_ bytes: Span<UInt8>, of partition: PartitionID) -> (any Work)?
    func work(_ kind: ForwardedWork.Kind, _ reader: inout WireReader) throws(WireError) -> any CoordinatedWork
    /// If the bytes are one GET, returns the offset of its key, which runs to the end. Otherwise returns nil.
    func startOfKey(inGet bytes: Span<UInt8>) -> Int?
    /// Runs a GET and writes its outcome.
    func get(_ key: Span<UInt8>, into writer: inout WireWriter)
}

extension Coordinator: ForwarderHost {
    package var moment: Moment { Moment(monotonic: loop.monotonicNow, wall: loop.now) }

    package func work(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, _ head: RequestHead) throws(WireError)
        -> any Work
    {
        var reader = WireReader(bytes)
        let work: any CoordinatedWork
        switch kind {
        case .commands, .versions:
            guard let commands else { throw .invalid }
            if kind == .commands, let command = commands.keyCommand(bytes, of: head.partition) { return command }
            work = try commands.work(kind, &reader)
        case .exchange: return try ForwardedExchange(bytes, of: head.partition, on: self)
        case .batch: work = try BatchWork(&reader)
        case .walk: work = try WalkWork(&reader, of: head.partition)
        }
        try reader.finish()
        // Reject keys of other partitions, which may belong to another loop or node.
        guard work.allKeys(satisfy: { shard.partition(of: $0) == head.partition }) else { throw .invalid }
        return PlainWork(work, in: head.partition, on: self)
    }

    package func plainRead(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, of partition: PartitionID) -> PlainRead? {
        let read =
            switch kind {
            case .commands: commands?.startOfKey(inGet: bytes).map { PlainRead(kind, keyStart: $0) }
            case .exchange: ForwardedExchange.plainRead(bytes)
            case .versions, .batch, .walk: PlainRead?.none
            }
        guard let read else { return nil }
        let key = bytes.extracting(read.keyStart...)
        let isHere = !key.isEmpty && CacheKey.fits(key) && shard.partition(of: key) == partition
        return isHere && !keyspace.isReserved(partition) ? read : nil
    }

    package func run(_ read: PlainRead, in bytes: Span<UInt8>, into writer: inout WireWriter) {
        let key = bytes.extracting(read.keyStart...)
        if read.kind == .commands {
            commands?.get(key, into: &writer)
        } else {
            ServedEntry.write(key, of: keyspace, countsMiss: read.countsMiss, to: &writer)
        }
    }

    package func awaitsReservation(of partition: PartitionID) -> Bool {
        guard keyspace.isReserved(partition) else { return false }
        shard.assumeIsolated { shard in
            shard.whenFree([partition]) { [self] _ in loop.execute { [self] in forwarder.routesChanged([partition]) } }
        }
        return true
    }

    package func isCongested(_ peer: NodeID) -> Bool { port.isCongested(peer) }

    package func flushAtEndOfTurn() { loop.atEndOfTurn { [self] in port.send(forwarder.takeOutput()) } }

    package func startTicking() {
        timer = timer ?? LoopTimer(loop: loop) { [unowned self] in if !forwarder.tick() { timer?.stop() } }
        timer?.start(after: Forwarder.tickInterval, every: Forwarder.tickInterval)
    }
}
