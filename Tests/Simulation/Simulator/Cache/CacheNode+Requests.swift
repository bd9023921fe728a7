import Cluster
import Reactor
import Replication
import TestSupport

/// An operation as the forwarder's work.
private final class OperationWork: Work {
    private let operation: CacheOperation
    private unowned let node: CacheNode
    private let isOwn: Bool
    /// By the clock of the node that has the client.
    private let givenUpAt: WallTime

    init(_ operation: CacheOperation, on node: CacheNode, isOwn: Bool, givenUpAt: WallTime) {
        self.operation = operation
        self.node = node
        self.isOwn = isOwn
        self.givenUpAt = givenUpAt
    }

    var traits: WorkTraits {
        WorkTraits(
            isChange: operation.isChange, byteCount: 48,
            orderedKey: node.mutation.letsChangesPass ? nil : operation.key,
            fitsLine: operation.isPipelined)
    }

    var needsContents: Bool { operation.kind == .increment || operation.isOnList }

    func prepareToSend() -> ForwardedWork.Kind? { .commands }

    func write(to writer: inout WireWriter) { writer.append(raw: operation.bytes) }

    func run(as number: ForwardNumber) {
        guard !operation.isOnList else { return node.runOnLists(operation, as: number) }
        node.forwarder.handleOutcome(number, node.run(operation, givenUpAt: givenUpAt).bytes)
    }

    func finish(_ ending: Forwarder.Ending) {
        if isOwn { node.news.append(.answered(operation.number, CacheAnswer(ending))) }
    }
}

extension CacheOperation {
    /// The operation is like a Redis command: those all have the node's timeout, and demand no copies.
    var isPipelined: Bool { patience == ForwardDeadline.changeTimeMax && acks == nil }
}

// MARK: - The forwarder's host

extension CacheNode: ForwarderHost {
    func submit(_ operation: CacheOperation) {
        if !operation.isChange, forwarder.mayRead(operation.partition) {
            let outcome = run(operation, givenUpAt: .never)
            return news.append(
                .answered(operation.number, .done(outcome, copies: 1, isPartial: isPartial(operation.partition))))
        }
        let givenUpAt = moment.wall + max(operation.patience, Forwarder.Limits.timeMin)
        forwarder.submit(
            operation.partition, isRead: !operation.isChange, acks: operation.acks, time: operation.patience,
            OperationWork(operation, on: self, isOwn: true, givenUpAt: givenUpAt))
    }

    func receivedExchange(_ payload: [UInt8], from peer: NodeID) {
        for var message in (try? ForwardCodec.decode(payload.span)) ?? [] {
            if case .request(var head, let kind) = message.body {
                deadlineAsSent = head.deadline
                head.deadline = mutation.deadline(head.deadline, now: moment.wall)
                message.body = .request(head, kind)
            }
            forwarder.handleMessages([message], in: payload.span, from: peer)
        }
    }

    func lost(_ peer: NodeID) { forwarder.handleLinkLost(peer) }

    func relinked(_ peer: NodeID) { forwarder.handleReconnect(peer) }

    func unsent(_ payload: [UInt8], to peer: NodeID) {
        let messages = (try? ForwardCodec.decode(payload.span)) ?? []
        forwarder.handleUnsent(messages.compactMap { if case .request = $0.body { $0.number } else { nil } }, to: peer)
    }

    func work(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, _ head: RequestHead) throws(WireError) -> any Work {
        OperationWork(try CacheOperation(Array(span: bytes)), on: self, isOwn: false, givenUpAt: deadlineAsSent)
    }

    func plainRead(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, of partition: PartitionID) -> PlainRead? {
        (try? CacheOperation(Array(span: bytes)))?.kind == .get ? PlainRead(kind, keyStart: 0) : nil
    }

    func run(_ read: PlainRead, in bytes: Span<UInt8>, into writer: inout WireWriter) {
        guard let operation = try? CacheOperation(Array(span: bytes)) else { preconditionFailure("no plain read") }
        writer.append(raw: run(operation, givenUpAt: .never).bytes)
    }

    func awaitsReservation(of partition: PartitionID) -> Bool { false }

    func isCongested(_ peer: NodeID) -> Bool { false }

    func flushAtEndOfTurn() {}

    func startTicking() { nextTickAt = now + Forwarder.tickInterval }

    func tickRequests() {
        guard let due = nextTickAt, now >= due else { return }
        nextTickAt = forwarder.tick() ? now + Forwarder.tickInterval : nil
    }

    fileprivate func run(_ operation: CacheOperation, givenUpAt: WallTime) -> CacheOutcome {
        guard let index = localPartition(of: operation.partition) else { preconditionFailure("a route to no replica") }
        let wall = moment.wall
        var clock = clock
        var (outcome, entry) = operation.run(on: stores[index], now: wall) {
            let stamp = clock.stamp(now: wall)
            return mutation.mergesNoClock ? stamp : stores[index].lift(stamp, over: [operation.key])
        }
        self.clock = clock
        outcome.operation = operation.number
        guard let entry else { return outcome }
        let before = stores[index].held[entry.keyHash]?.version
        _ = stores[index].apply(entry)
        changes.append(entry)
        news.append(.executed(operation.number, deadline: givenUpAt, entry.version, over: before))
        return outcome
    }
}

// MARK: - The replicas, as the forwarder sees them

extension CacheNode: ReplicaService {
    private func ask<Answer>(_ partition: PartitionID, _ body: (inout PartitionReplica) -> Answer) -> Answer? {
        replicas.isEmpty ? nil : localPartition(of: partition).map { ask($0, body) }
    }

    func route(_ partition: PartitionID, isRead: Bool, hops: Int) -> ReplicaRoute {
        ask(partition) { $0.route(isRead: isRead, hops: hops) } ?? .wait
    }

    func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer {
        ask(partition) { $0.recent.answer(to: id, issuedAt: issuedAt) } ?? .unknown
    }

    func isUnknown(_ id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> Bool {
        !mutation.ignoresPredecessors && answer(to: id, issuedAt: issuedAt, partition) == .unknown
    }

    func commit(_ partition: PartitionID, id: WriteID, outcome: [UInt8], demand: AckDemand, token: WriteToken) -> Int {
        guard let index = localPartition(of: partition) else { preconditionFailure("a write to no replica") }
        let entries = changes
        changes = []
        waiting[token] = try? CacheOutcome(Array(outcome.dropFirst()))
        let cachedReply = CachedReply(id: id, executedAt: moment.wall, outcome: outcome, touched: TouchedKey(entries))
        let record =
            entries.isEmpty && replicas[index].knows(id)
            ? replicas[index].repetition(of: id, stores[index])
            : ReplicaRecord(entries: entries, cachedReply: cachedReply)
        if case .second = demand, record != nil, copiesWanted > 1, replicas[index].needsSecondReplica {
            seconds[token] = (index, now)
        }
        if demand != .usual || record.map({ writeSteadily($0, token: token, at: index) }) != true {
            replicas[index].replicateWrite(record, token: token, demand: mutation.demand(demand), at: moment)
            note(dirty: index)
        }
        if mutation.answersAtOnce { ended.append((token, .held(copies: 2))) }
        return entries.reduce(0) { $0 + $1.byteCount }
    }

    func commitDrops() {}
    func durableAccess(of partition: PartitionID) -> DurableAccess { .served }
    func beginRequest(in partition: PartitionID) {}
    func isClean(_ partition: PartitionID) -> Bool { false }
    func confirm(_ partition: PartitionID, bytes: Int, mayOvertake: Bool, token: WriteToken) {}

    var isStale: Bool { isStale(since: now) }

    func isStale(since arrival: MonotonicTime) -> Bool { staleWindow.isStale(since: arrival) }
    var isOutside: Bool { false }
    var isAlone: Bool { false }
    var isSolo: Bool { false }
    var copiesWanted: Int { core.view?.copies ?? 1 }

    func holds(_ partition: PartitionID) -> Bool { ask(partition) { $0.isWhole } ?? false }

    func copiesMax(_ partition: PartitionID) -> Int { ask(partition) { $0.copiesMax } ?? 0 }

    func isPartial(_ partition: PartitionID) -> Bool { ask(partition) { $0.record?.isPartial ?? false } ?? false }

    /// Tells the forwarder of writes that have ended and routes that have changed.
    func tellRequests() {
        while !ended.isEmpty || !rerouted.isEmpty {
            let (ended, rerouted) = (ended, rerouted)
            (self.ended, self.rerouted) = ([], [])
            for (token, end) in ended {
                guard let outcome = waiting.removeValue(forKey: token) else { continue }
                if case .held(let copies) = end, outcome.isWritten {
                    news.append(.held(outcome.operation, outcome.version, copies: copies))
                }
                if let (index, time) = seconds.removeValue(forKey: token), end == .held(copies: 1),
                    pulledAt[index, default: 0] < time
                {
                    news.append(.heldAlone(outcome.operation))
                }
                observer?.writeEnded(token, end)
            }
            observer?.routesChanged(rerouted.map { partitions[$0] })
        }
    }
}

extension CacheAnswer {
    init(_ ending: Forwarder.Ending) {
        switch ending {
        case .answered(.done(let work)):
            guard let outcome = try? CacheOutcome(work.bytes) else { preconditionFailure("an outcome of \(work)") }
            self = .done(outcome, copies: Int(work.holding), isPartial: work.isPartial)
        case .answered(.refused(.tooFewNodes)), .answered(.refused(.late)), .answered(.refused(.full)),
            .answered(.refused(.unreadable)), .answered(.refused(.tooLong)), .answered(.refused(.noMajority)), .full,
            .stale, .outside, .copiesMissing, .answered(.refused(.copiesMissing)), .answered(.refused(.logSilent)),
            .unanswered(mayStand: false):
            self = .refused
        case .answered(.refused(.notEnoughCopies)), .answered(.refused(.forgotten)), .answered(.reroute),
            .answered(.early),
            .unanswered(mayStand: true):
            self = .unknown
        }
    }
}
