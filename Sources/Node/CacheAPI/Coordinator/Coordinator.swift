package import CacheEngine
package import Cluster
package import Host
package import Reactor
package import Replication

/// Sees to it that requests are done by the primary of their partition, wherever that is: the shell around the
/// `Forwarder` of one loop. There is one on each loop of a node that has replicas, for the partitions of that loop, and
/// none on a node that is by itself.
///
/// Fronts bring a request to the loop of its partition, as they do on a node alone, and there ask the coordinator.
/// Reads for which `mayRead` is true they do themselves. All else is *work* (`CoordinatedWork`): something that can be
/// done on the shard of this loop, or be written, sent, and done on another node by the same code. Its outcome is bytes
/// in either case, so that the answer is the same wherever it was done, and can be given again if the request is
/// (Cache rule 16).
package final class Coordinator: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    package let loop: EventLoop
    package let node: NodeContext
    package let cache: CacheDirectory
    package let shard: CacheShard
    package let replicas: any ReplicaService
    private let transport: any ExchangeTransport
    private let router: Forwarder.Router
    /// Nil if the node has no Redis front. Set before the first request.
    package var commands: (any CommandForwarding)?
    package var forwarder = Forwarder()
    private var jobs: [ForwardNumber: Job] = [:]
    /// Reads that go to other nodes with others.
    package var bundles = ReadBundles()
    /// The words of the read that is being answered, and what is answered.
    package var words = ArgumentList()
    package let answer = OutputBuffer()
    /// It begins anywhere: an answer to a former process of this node is not to be taken for one to this process.
    private var requestCount: UInt64
    /// The upper half of all ids that this coordinator draws.
    private let idHigh: UInt64
    /// What is to be performed, in order; the first call that adds to it performs all.
    private var directives: [Forwarder.Directive] = []
    private var isPerforming = false
    /// What goes to each peer at the end of the turn.
    private var outbox: [NodeID: [[UInt8]]] = [:]
    /// Of what peers have read in this turn.
    private var bytesRead = 0
    /// Reads for peers that take their answers too slowly. For the forwarder they are being done, so nobody waits
    /// behind them.
    private var heldReads: [ForwardNumber] = []
    private var willFlush = false
    private var timer: LoopTimer?
    private var isTicking = false
    private var willCommitDrops = false

    private struct Job {
        let head: RequestHead
        let work: any CoordinatedWork
        let origin: Origin
        /// Monotonic milliseconds.
        let deadline: UInt64
    }

    package enum Origin {
        case client(@Sendable (Forwarder.Ending) -> Void)
        case peer(NodeID, ForwardNumber)
        /// A read that came with others; see `ForwardedReads`.
        case reader(NodeID, ForwardNumber, index: Int, RESPVersion)

        var peer: NodeID? {
            switch self {
            case .client: nil
            case .peer(let peer, _), .reader(let peer, _, _, _): peer
            }
        }
    }

    /// A forward has at least so many milliseconds, however short the client's patience is: a node that gets one drops
    /// it `ForwardDeadline.margin` before its end.
    static let forwardTimeMin: UInt64 = 1_000
    /// No request of a peer is kept for longer, whatever it says: the longest wait of a client and what comes on top.
    private static let forwardTimeMax: UInt64 = 120_000
    /// When peers have read so many bytes in a turn, the rest of what they want waits for another.
    private static let bytesReadMax = 16 << 20

    init(loop: EventLoop, node: NodeContext, replicas: any ReplicaService, transport: any ExchangeTransport) {
        loop.assertInLoop()
        self.loop = loop
        self.node = node
        self.replicas = replicas
        self.transport = transport
        cache = node.cache
        shard = cache.shards[loop.index]
        var random = SystemRandom()
        idHigh = random.next()
        requestCount = random.next() >> 17
        router = { [unowned replicas] in replicas.route($0, isRead: $1, hops: $2) }
        replicas.onRouteChange = { [unowned self] in routeChanged($0) }
    }

    private var now: UInt64 { loop.monotonicNow }
}

// MARK: - For the fronts

/// Where a read is done.
package enum ReadWay {
    /// Here and now.
    case here
    case at(NodeID)
    /// Not yet known, or behind others that wait.
    case unknown
}

extension Coordinator {
    /// Whether a read of this partition may be done here and now: at the primary, or at a complete copy while that is
    /// suspect. `isLocal`: any copy will do.
    package func mayRead(_ partition: PartitionID, isLocal: Bool = false) -> Bool {
        if case .here = wayOfRead(partition, isLocal: isLocal) { true } else { false }
    }

    /// `isLocal`: any copy will do.
    package func wayOfRead(_ partition: PartitionID, isLocal: Bool, hops: Int = 0) -> ReadWay {
        commitDropsAtEndOfTurn()
        if isLocal, replicas.holds(partition), !shard.isReserved(partition) { return .here }
        guard isIdle(partition), !replicas.isOutside else { return .unknown }
        switch replicas.route(partition, isRead: true, hops: hops) {
        case .execute, .read: return shard.isReserved(partition) ? .unknown : .here
        case .forward(let nodes): return nodes.first.map { .at($0) } ?? .unknown
        case .wait, .full: return .unknown
        }
    }

    /// No request for this partition waits for its turn.
    func isIdle(_ partition: PartitionID) -> Bool { forwarder.isIdle(partition) }

    /// Has `work` done and calls `completion` on this loop, now or later, once.
    ///
    /// - Parameters:
    ///   - isRead: it may be done by a copy while the primary is suspect.
    ///   - acks: the copies beyond the primary that were asked for.
    ///   - time: milliseconds from now after which nobody waits for it.
    ///   - before: a read that was asked another way before keeps its number and its deadline, monotonic milliseconds.
    package func submit(
        _ partition: PartitionID, isRead: Bool, acks: UInt8? = nil, time: UInt64,
        before: (number: ForwardNumber, deadline: UInt64?)? = nil, _ work: any CoordinatedWork,
        completion: @escaping @Sendable (Forwarder.Ending) -> Void
    ) {
        guard !replicas.isOutside else { return completion(.outside) }
        guard !work.isChange || !replicas.isStale else { return completion(.stale) }
        let deadline = before?.deadline ?? now + max(time, Self.forwardTimeMin)
        let number = before?.number ?? takeNumber()
        let head = RequestHead(
            partition: partition, id: WriteID(high: idHigh, low: requestCount), issuedAt: loop.now,
            deadline: loop.now + max(deadline, now) - now, isRead: isRead, acks: acks)
        begin(number, Job(head: head, work: work, origin: .client(completion), deadline: deadline))
    }

    /// Commands over several partitions have changed something, on a node that is alone.
    package func commitDropsAtEndOfTurn() {
        guard !willCommitDrops else { return }
        willCommitDrops = true
        loop.atEndOfTurn { [self] in
            willCommitDrops = false
            replicas.commitDrops()
        }
    }

    package func takeNumber() -> ForwardNumber {
        requestCount += 1
        return ForwardNumber(loop: loop.index, count: requestCount)
    }

    /// Begins what a peer has asked for.
    package func begin(_ head: RequestHead, _ work: any CoordinatedWork, _ origin: Origin) {
        let time = min(head.deadline - loop.now, Self.forwardTimeMax)
        begin(takeNumber(), Job(head: head, work: work, origin: origin, deadline: now + time))
    }

    private func begin(_ number: ForwardNumber, _ job: Job) {
        jobs[number] = job
        tickSoon()
        perform(
            forwarder.begin(
                number, job.head, isChange: job.work.isChange, key: job.work.orderedKey,
                bytes: job.work.byteCount, deadline: job.deadline, now: now, route: router))
    }
}

// MARK: - From peers

extension Coordinator {
    /// What has come from a peer for this loop, in its order.
    func received(_ messages: [ExchangeMessage], from peer: NodeID) {
        for message in messages {
            switch message {
            case .request(let request): take(request, from: peer)
            case .answer(let answer):
                perform(forwarder.answered(answer, by: peer, now: now, route: router))
            case .reads(let reads): commands?.received(reads, from: peer, on: self)
            case .readAnswers(let answers): commands?.received(answers, from: peer, on: self)
            }
        }
    }

    /// A link to `peer` has broken.
    func lost(_ peer: NodeID) {
        for job in jobs.values {
            if case .peer(peer, _) = job.origin { job.work.withdraw() }
        }
        resubmit(bundles.lost(peer))
        perform(forwarder.lost(peer, now: now, route: router))
    }

    private func resubmit(_ reads: [ReadBundles.Returned]) { commands?.askAnotherWay(reads, on: self) }

    private func routeChanged(_ partition: PartitionID) {
        resubmit(bundles.routeChanged(partition) { replicas.route(partition, isRead: true, hops: 0) })
        perform(forwarder.routeChanged(partition, now: now, route: router))
    }

    /// Messages with these numbers did not leave this node.
    func unsent(_ numbers: [ForwardNumber], to peer: NodeID) {
        for number in numbers { resubmit(bundles.unsent(number)) }
        perform(forwarder.unsent(numbers, to: peer, now: now, route: router))
    }

    private func take(_ request: ForwardedRequest, from peer: NodeID) {
        let head = request.head
        guard ForwardDeadline.allows(head.deadline, now: loop.now, hops: head.hops) else {
            return answer(.refused(.late), to: peer, request.number)
        }
        let work: any CoordinatedWork
        do throws(WireFault) {
            work = try WorkCodec.decode(request.work, of: head.partition, on: self)
        } catch {
            return answer(.refused(.unreadable), to: peer, request.number)
        }
        guard !work.isChange || ForwardDeadline.allowsChange(head.deadline, now: loop.now) else {
            return answer(.refused(.late), to: peer, request.number)
        }
        begin(head, work, .peer(peer, request.number))
    }

    private func answer(_ result: ForwardResult, to peer: NodeID, _ number: ForwardNumber) {
        post(.answer(ForwardedAnswer(number: number, result: result)), to: peer)
    }
}

// MARK: - Directives

extension Coordinator {
    /// Lets go on what has waited for reads that have ended.
    package func resumeIfDue() {
        if forwarder.isDue { perform(forwarder.resume(now: now, route: router)) }
    }

    private func perform(_ new: [Forwarder.Directive]) {
        directives += new
        guard !isPerforming else { return }
        isPerforming = true
        defer { isPerforming = false }
        while !directives.isEmpty {
            var batch: [Forwarder.Directive] = []
            swap(&batch, &directives)
            for directive in batch {
                switch directive {
                case .send(let number, let peer): send(number, to: peer)
                case .execute(let number): execute(number)
                case .finish(let number, let ending): finish(number, ending)
                }
            }
        }
    }

    private func send(_ number: ForwardNumber, to peer: NodeID) {
        guard let job = jobs[number] else { return }
        var head = job.head
        head.hops += 1
        if let deadline = forwarder.deadline(of: number), deadline < job.deadline {
            head.deadline -= job.deadline - deadline
        }
        let work = job.work.forwarded
        guard work.bytes.count <= ExchangeCodec.bodyMax else {
            return perform(
                forwarder.answered(
                    ForwardedAnswer(number: number, result: .refused(.tooLong)), by: peer, now: now, route: router))
        }
        post(.request(ForwardedRequest(number: number, head: head, work: work)), to: peer)
    }

    package func post(_ message: ExchangeMessage, to peer: NodeID) {
        flushAtEndOfTurn()
        outbox[peer, default: []].append(ExchangeCodec.encode(message))
    }

    /// Peers may ask for gigabytes in a few bytes.
    package var hasReadEnough: Bool { bytesRead > Self.bytesReadMax }

    package func isCongested(_ peer: NodeID) -> Bool { transport.isCongested(peer) }

    package func noteRead(_ bytes: Int) {
        flushAtEndOfTurn()
        bytesRead += bytes
    }

    package func flushAtEndOfTurn() {
        guard !willFlush else { return }
        willFlush = true
        loop.atEndOfTurn { [self] in flush() }
    }

    /// Reads first: none of them was begun after a write of the same client.
    private func flush() {
        willFlush = false
        var messages: [NodeID: [[UInt8]]] = [:]
        let moment = Moment(monotonic: now, wall: loop.now)
        for (peer, reads) in bundles.take(time: node.live.requestTime, at: moment, takeNumber) {
            messages[peer, default: []].append(ExchangeCodec.encode(.reads(reads)))
        }
        messages.merge(outbox) { $0 + $1 }
        outbox.removeAll(keepingCapacity: true)
        bytesRead = 0
        for (peer, messages) in messages.sorted(by: { $0.key < $1.key }) { transport.send(messages, to: peer) }
    }

    private func finish(_ number: ForwardNumber, _ ending: Forwarder.Ending) {
        guard let job = jobs.removeValue(forKey: number) else { return }
        finish(job.origin, ending)
    }

    package func finish(_ origin: Origin, _ ending: Forwarder.Ending) {
        switch origin {
        case .client(let completion): completion(ending)
        case .peer(let peer, let number):
            // Who gave up is told nothing.
            if case .answered(let result) = ending { answer(result, to: peer, number) }
        case .reader(let peer, let number, let index, let version):
            commands?.answer(ending, to: peer, number, index: index, version, on: self)
        }
    }

    package func tickSoon() {
        guard !isTicking else { return }
        isTicking = true
        let timer =
            timer
            ?? LoopTimer(loop: loop) { [unowned self] in
                if !bundles.isEmpty { resubmit(bundles.tick(now: now)) }
                perform(forwarder.tick(now: now, route: router))
                resumeHeldReads()
                guard forwarder.isEmpty, bundles.isEmpty else { return }
                self.timer?.stop()
                isTicking = false
            }
        self.timer = timer
        timer.start(after: Forwarder.tickInterval, every: Forwarder.tickInterval)
    }
}

// MARK: - Doing it here

extension Coordinator {
    private func execute(_ number: ForwardNumber) {
        guard let job = jobs[number] else { return }
        let partition = job.head.partition
        guard ForwardDeadline.allows(job.head.deadline, now: loop.now, hops: job.head.hops) else {
            return done(number, .refused(.late))
        }
        guard !shard.isReserved(partition) else {
            forwarder.postponed(number, now: now)
            shard.assumeIsolated { shard in
                shard.whenFree([partition]) { [self] _ in
                    loop.execute { [self] in perform(forwarder.routeChanged(partition, now: now, route: router)) }
                }
            }
            return
        }
        if !job.work.isChange, let peer = job.origin.peer, hasReadEnough || isCongested(peer) {
            return heldReads.append(number)
        }
        if let acks = job.head.acks, Int(acks) > replicas.copiesMax(partition) {
            return done(number, .refused(forwarder.mayStand(number) ? .notEnoughCopies : .tooFewNodes))
        }
        if job.work.isChange, forwarder.mayStand(number) {
            switch replicas.answer(to: job.head.id, issuedAt: job.head.issuedAt, partition) {
            case .unknown: break
            case .forgotten: return done(number, .refused(.forgotten))
            case .done(let remembered):
                guard let outcome = RememberedOutcome.outcome(remembered) else {
                    return done(number, .refused(.forgotten))
                }
                return commit(number, job, outcome)
            }
        }
        shard.assumeIsolated { shard in
            job.work.run(on: shard, node) { [self] outcome in
                if job.work.isChange {
                    commit(number, job, outcome)
                } else {
                    if job.origin.peer != nil { noteRead(outcome.count) }
                    done(number, .done(stamped(outcome, job)))
                }
            }
        }
        if !job.work.isChange { commitDropsAtEndOfTurn() }
    }

    /// Those for which there is room now. Their partition may have moved meanwhile.
    private func resumeHeldReads() {
        guard !heldReads.isEmpty else { return }
        var numbers: [ForwardNumber] = []
        swap(&numbers, &heldReads)
        for number in numbers {
            guard let head = jobs[number]?.head else { continue }
            switch router(head.partition, head.isRead, Int(head.hops)) {
            case .execute, .read: execute(number)
            case .forward, .wait, .full: forwarder.postponed(number, triesAgain: true, now: now)
            }
        }
    }

    private func commit(_ number: ForwardNumber, _ job: Job, _ outcome: [UInt8]) {
        replicas.commit(
            job.head.partition, id: job.head.id, outcome: RememberedOutcome.bytes(outcome),
            demand: demand(of: number, job)
        ) { [self] end in
            switch end {
            case .held(let copies): done(number, .done(stamped(outcome, job, copies: copies)))
            case .refused(.notEnoughCopies): done(number, .refused(.notEnoughCopies))
            case .refused(.reignLost): done(number, .reroute)
            }
        }
    }

    private func done(_ number: ForwardNumber, _ result: ForwardResult) {
        perform(forwarder.executed(number, result, now: now, route: router))
    }

    private func stamped(_ outcome: [UInt8], _ job: Job, copies: Int = 1) -> WorkOutcome {
        WorkOutcome(
            bytes: outcome, holding: UInt8(clamping: copies), wanted: UInt8(clamping: replicas.copiesWanted),
            isPartial: replicas.isPartial(job.head.partition))
    }

    /// Explicit copies are waited for as long as whoever asked can still be told.
    private func demand(of number: ForwardNumber, _ job: Job) -> AckDemand {
        guard let acks = job.head.acks, acks > 0 else { return .usual }
        let margin = job.head.hops > 0 ? ForwardDeadline.margin : 2 * Forwarder.tickInterval
        let deadline = forwarder.deadline(of: number) ?? job.deadline
        return .copies(Int(acks), deadline: max(now + 1, deadline - min(deadline, margin)))
    }
}
