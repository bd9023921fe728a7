package import Cluster
package import Reactor
package import Replication

/// The part of replication that runs on the first loop, which owns the links to other nodes. It runs the
/// `ReplicationCore`, and relays messages between the replicas of all loops and other nodes.
///
/// Each loop reports its own stalls, and its replicas may serve again once all linked peers have reported their state
/// since the stall. Messages are handed over at the end of each turn, in one call per loop and one call to the links.
package final class ReplicationHub: ReplicaTransport, @unchecked Sendable {
    // Used on its loop only, except for `send`, `stalled` and `lastRun`, which other loops call.

    package let loop: EventLoop
    package let lastRun: LoopLastRun
    private let write: ([PeerMessage]) -> Void
    private var core: ReplicationCore
    private var tags: TagReader
    private var hosts: [ReplicaHost] = []
    /// Each loop's last reported stall count. Reports may arrive before `start`.
    private var stallCounts: [Int: UInt64] = [:]
    private var timer: LoopTimer?
    private var isClosed = false
    /// Increases whenever `partitions` may have changed.
    package private(set) var revision: UInt64 = 0

    /// The inputs for each loop, which are handed over at the end of the turn.
    private var inputs: [[ReplicaInput]] = []
    private var messages: [PeerMessage] = []
    private var isEnding = false

    /// Call on `loop`. `write` hands messages to the links.
    package init(
        loop: EventLoop, own: CopyID, tags: any TagBook, settings: ReplicationSettings = ReplicationSettings(),
        write: @escaping ([PeerMessage]) -> Void
    ) {
        loop.assertInLoop()
        self.loop = loop
        self.tags = TagReader(tags)
        self.write = write
        let moment = Self.moment(on: loop)
        core = ReplicationCore(own: own, settings: settings, at: moment)
        lastRun = LoopLastRun(now: moment.monotonic)
    }

    /// Takes the hosts of all loops, in loop order. Call once, before anything else.
    package func start(_ hosts: [ReplicaHost]) {
        loop.assertInLoop()
        precondition(self.hosts.isEmpty && !hosts.isEmpty, "started twice")
        self.hosts = hosts
        inputs = Array(repeating: [], count: hosts.count)
        let timer = LoopTimer(loop: loop) { [unowned self] in
            self.timer?.start(onGrid: ReplicaHost.runInterval)
            checkForStall()
            perform(core.tick())
        }
        timer.start(onGrid: ReplicaHost.runInterval)
        self.timer = timer
    }

    package func close() {
        loop.assertInLoop()
        isClosed = true
        timer?.close()
        timer = nil
    }

    /// Whether this node trusts its view of the cluster. After a stall it does not, until it has caught up with its
    /// peers.
    package var isTrusted: Bool { core.isTrusted }

    /// The holders of each partition, as far as this node knows. Nil before the first view of the cluster.
    package var partitions: PartitionStates? { core.view.map { PartitionStates($0, core.table) } }

    /// Whether any other node is present and not leaving.
    package var hasSuccessors: Bool { core.view.map { view in view.peers.contains { view.stays($0.id) } } ?? false }
}

// MARK: - From the replicas

extension ReplicationHub {
    package func send(_ messages: [PeerMessage], publishing records: [RecordMessage.Told]) {
        loop.executeHereOrThere { [self] in
            guard !isClosed else { return }
            guard !records.isEmpty || !self.messages.isEmpty else { return write(messages) }
            for item in records { core.publish(item.record, of: item.partition) }
            if !records.isEmpty { revision += 1 }
            self.messages += messages
            writeMessages()
        }
    }

    package func stalled(loop index: Int, count: UInt64) {
        loop.executeHereOrThere { [self] in
            checkForStall()
            stallCounts[index] = count
            perform(core.loopStalled())
        }
    }
}

// MARK: - From the cluster

extension ReplicationHub {
    /// Takes a new snapshot of the cluster, after its members, links, roster, placement or conditions have changed.
    package func adopt(_ snapshot: ClusterSnapshot) {
        guard !isClosed else { return }
        checkForStall()
        perform(core.adopt(snapshot))
    }

    /// Starts or stops draining. A draining node owns no partitions, and keeps entries only until other nodes have
    /// enough copies of them.
    package func setLeaving(_ isLeaving: Bool) { perform(core.setLeaving(isLeaving)) }

    package func setTermRules(_ rules: TermRules) { perform(core.setTermRules(rules)) }

    /// Hands over all partitions because the process is about to end. See `ReplicationCore.beginStopping`.
    package func beginStopping() { perform(core.beginStopping()) }

    /// Handles a `replication`, `records`, `tags` or `state` message.
    package func handleMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        guard !isClosed else { return }
        checkForStall()
        let sender = CopyID(node: peer.id, boot: peer.boot)
        switch type {
        case .replication:
            let ranges = ReplicationCodec.messages(in: payload.span)
            guard hosts.count > 1 else { return queueInput(.messages(payload, ranges, from: sender), to: 0) }
            var byLoop = [[Range<Int>]](repeating: [], count: hosts.count)
            for range in ranges {
                for loopIndex in loops(concernedBy: payload.span.extracting(range)) { byLoop[loopIndex].append(range) }
            }
            for (loopIndex, ranges) in byLoop.enumerated() where !ranges.isEmpty {
                queueInput(.messages(payload, ranges, from: sender), to: loopIndex)
            }
        case .records:
            guard let message = try? RecordMessage(decoding: payload.span) else { return }
            perform(core.handleRecordMessage(message, from: peer.id))
        case .state:
            guard let message = try? StateMessage(decoding: payload.span) else { return }
            perform(core.handleStateMessage(message, from: sender))
            noteTags(of: peer.id)
        case .tags:
            guard let message = try? TagMessage(decoding: payload.span) else { return }
            if let answer = tags.handleMessage(message, from: peer.id) { messages.append(answer) }
            noteTags(of: peer.id)
            endTurn()
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel, .exchange, .publish, .jobs:
            preconditionFailure("\(type) is not of replication")
        }
    }

    private func loops(concernedBy message: Span<UInt8>) -> Range<Int> {
        if let partition = ReplicationCodec.partition(of: message) {
            let loopIndex = Int(partition.rawValue) % hosts.count
            return loopIndex..<loopIndex + 1
        }
        return switch ReplicationCodec.readLease(in: message) {
        case .ask: hosts.indices
        case .grant(let ask, _, _): (Int(ask.loop)..<Int(ask.loop) + 1).clamped(to: hosts.indices)
        case nil: 0..<0
        }
    }

    private func noteTags(of id: NodeID) {
        if !tags.isReading(id) { perform(core.handleTagsRead(of: id)) }
    }
}

// MARK: - Turns

extension ReplicationHub {
    private static func moment(on loop: EventLoop) -> Moment {
        Moment(monotonic: MonotonicClock.now, wall: loop.now)
    }

    /// Records that this loop is running, and checks for a stall. Call before handling any input.
    private func checkForStall() {
        let moment = Self.moment(on: loop)
        lastRun.noteRun(now: moment.monotonic)
        perform(core.checkForStall(at: moment))
    }

    private func perform(_ directives: [ReplicationCore.Directive]) {
        loop.assertInLoop()
        guard !directives.isEmpty else { return }
        for directive in directives {
            switch directive {
            case .view(let view):
                revision += 1
                for loopIndex in hosts.indices { queueInput(.view(view), to: loopIndex) }
            case .show(let partitions): sendRecordsToLoops(partitions)
            // Each loop then reports the stall back to the hub, and may serve again only after that.
            case .mistrust: for loopIndex in hosts.indices { queueInput(.stalled, to: loopIndex) }
            case .trust:
                for loopIndex in hosts.indices {
                    queueInput(.trusted(stall: stallCounts[loopIndex] ?? 0), to: loopIndex)
                }
            case .send(let message): messages.append(message)
            case .readTags(let id): messages.append(tags.begin(with: id))
            }
        }
        endTurn()
    }

    private func sendRecordsToLoops(_ partitions: [PartitionID]) {
        revision += 1
        var told: [[RecordMessage.Told]] = Array(repeating: [], count: hosts.count)
        for partition in partitions {
            guard let record = core.table[partition] else { continue }
            told[Int(partition.rawValue) % hosts.count].append(.init(partition: partition, record: record))
        }
        for (loopIndex, told) in told.enumerated() where !told.isEmpty { queueInput(.learnt(told), to: loopIndex) }
    }

    private func queueInput(_ input: ReplicaInput, to loopIndex: Int) {
        inputs[loopIndex].append(input)
        endTurn()
    }

    private func endTurn() {
        guard !isEnding else { return }
        isEnding = true
        loop.atEndOfTurn { [self] in handOver() }
    }

    private func writeMessages() {
        let messages = messages + core.takeRecordMessages()
        self.messages = []
        if !messages.isEmpty { write(messages) }
    }

    private func handOver() {
        isEnding = false
        guard !isClosed else { return }
        writeMessages()
        for loopIndex in hosts.indices where !inputs[loopIndex].isEmpty {
            let host = hosts[loopIndex]
            let batch = inputs[loopIndex]
            inputs[loopIndex] = []
            host.loop.executeHereOrThere { host.handleInputs(batch) }
        }
    }
}
