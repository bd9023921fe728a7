import Cluster
import Reactor
import Replication
import Synchronization

/// The requests that the coordinators of all loops send to other nodes, and get from them, on the first loop, which has
/// the links: packs into frames what goes to one peer in one turn, and hands out what comes, each to its loop.
final class ExchangePort: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    typealias Sender = (_ payload: [UInt8], _ peer: NodeID, _ kind: LinkKind) -> Void

    private let group: LoopGroup
    private let send: Sender
    private var outbox: [NodeID: [[UInt8]]] = [:]
    private var late = LateAnswers()
    /// `late.crowded`, for all loops.
    private let crowded = Mutex<Set<NodeID>>([])
    private var timer: LoopTimer?

    /// `send`: takes a frame's payload, and sees to it that `unsent` is called if that cannot be sent.
    init(group: LoopGroup, send: @escaping Sender) {
        self.group = group
        self.send = send
    }

    private var first: EventLoop { group.loops[0] }

    /// The peer reads its answers more slowly than it asks. On any loop.
    func isCongested(_ peer: NodeID) -> Bool { crowded.withLock { $0.contains(peer) } }

    private func tellCrowded() {
        let peers = late.crowded
        crowded.withLock { $0 = peers }
    }

    /// Sends messages at the end of the turn, when other loops may have brought more.
    func post(_ messages: [[UInt8]], to peer: NodeID) {
        if outbox.isEmpty { first.atEndOfTurn { [self] in flush() } }
        outbox[peer, default: []] += messages
    }

    private func flush() {
        let messages = outbox
        outbox.removeAll(keepingCapacity: true)
        for (peer, messages) in messages.sorted(by: { $0.key < $1.key }) {
            for frame in ExchangeCodec.pack(messages) { send(frame.payload, peer, frame.kind) }
        }
    }

    /// A frame of type `exchange` has come. Throws what makes it none.
    func received(_ payload: [UInt8], from peer: NodeID) throws(WireFault) {
        late.heard(peer)
        var byLoop = [[ExchangeMessage]](repeating: [], count: group.loops.count)
        for message in try ExchangeCodec.decode(payload.span) {
            switch message {
            case .request(let request): byLoop[loop(of: request.head.partition)].append(message)
            case .answer, .readAnswers:
                guard message.number.loop < byLoop.count else { throw .invalid }
                byLoop[message.number.loop].append(message)
            case .reads(let reads):
                // Each loop answers those that are its own.
                var isAsked = [Bool](repeating: false, count: byLoop.count)
                reads.show { _, partition, _ in isAsked[loop(of: partition)] = true }
                for loop in byLoop.indices where isAsked[loop] { byLoop[loop].append(message) }
            }
        }
        for (loop, messages) in zip(group.loops, byLoop) where !messages.isEmpty {
            loop.executeHereOrThere { LoopCache.of(loop).coordinator?.received(messages, from: peer) }
        }
    }

    private func loop(of partition: PartitionID) -> Int { Int(partition.rawValue) % group.loops.count }

    /// A frame was not sent, for want of a link or of room: its requests are routed again, its answers are sent again
    /// soon.
    func unsent(_ payload: [UInt8], to peer: NodeID) {
        guard let messages = try? ExchangeCodec.decode(payload.span) else { return }
        var byLoop = [[ForwardNumber]](repeating: [], count: group.loops.count)
        for message in messages {
            switch message {
            case .request, .reads: byLoop[message.number.loop].append(message.number)
            case .answer, .readAnswers: late.append(message, to: peer, now: first.monotonicNow)
            }
        }
        if !late.isEmpty {
            tellCrowded()
            sendAgainSoon()
        }
        for (loop, numbers) in zip(group.loops, byLoop) where !numbers.isEmpty {
            loop.executeHereOrThere { LoopCache.of(loop).coordinator?.unsent(numbers, to: peer) }
        }
    }

    private func sendAgainSoon() {
        guard timer == nil else { return }
        let timer = LoopTimer(loop: first) { [self] in
            self.timer?.close()
            self.timer = nil
            for (peer, messages) in late.take() { post(messages, to: peer) }
            tellCrowded()
            if !late.isEmpty { sendAgainSoon() }
        }
        self.timer = timer
        timer.start(after: LateAnswers.interval)
    }

    /// A link to `peer` has broken: what is in flight to it is routed again.
    func lost(_ peer: NodeID) {
        late.lost(peer)
        tellCrowded()
        for loop in group.loops {
            loop.executeHereOrThere { LoopCache.of(loop).coordinator?.lost(peer) }
        }
    }
}

/// The way from one loop's coordinator to the port. On that loop.
final class LoopExchange: ExchangeTransport {
    private let port: ExchangePort
    private let first: EventLoop

    init(_ port: ExchangePort, first: EventLoop) {
        self.port = port
        self.first = first
    }

    func send(_ messages: [[UInt8]], to peer: NodeID) {
        let port = port
        first.executeHereOrThere { port.post(messages, to: peer) }
    }

    func isCongested(_ peer: NodeID) -> Bool { port.isCongested(peer) }
}
