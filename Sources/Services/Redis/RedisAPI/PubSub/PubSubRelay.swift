import Cluster
import Host
import Reactor

/// Relays published messages between this node and all others (cache rule: published messages). Runs on the first loop,
/// which owns the links.
///
/// A message goes once to each linked member over the control link, which keeps frames of this class in order. Members
/// do not announce their subscriptions, because the announcement would be too late for the first message after a
/// SUBSCRIBE. A member that reads too slowly loses messages, like a disconnected subscriber.
final class PubSubRelay {
    /// Unowned, because the cluster outlives the services.
    private unowned let cluster: NodeCluster
    private var frameNumber: UInt64 = 0
    private var punctuality = PeerPunctuality()
    /// The latest frame number from each member's current boot. A frame with a lower number was overtaken while a link
    /// was replaced. It is dropped, so that subscribers never see messages out of order.
    private var heard: [NodeID: (boot: BootID, number: UInt64)] = [:]

    private var loop: EventLoop { cluster.loop }

    init(_ cluster: NodeCluster) { self.cluster = cluster }

    // MARK: To others

    /// Sends messages that fit one frame. `completion` gets the receivers of each of the question's channels.
    func send(
        _ messages: [PublishedMessage], asking question: SubscriberQuestion,
        completion: @escaping @Sendable ([Int]) -> Void
    ) {
        loop.assertInLoop()
        let peers = cluster.view.snapshot.links.keys.sorted()
        // The question goes first, or a subscriber that leaves on getting its message would not be counted.
        if !question.channels.isEmpty { ask(peers, question, completion: completion) }

        var frame = PublishedFrame(number: frameNumber)
        frameNumber += 1
        for message in messages { frame.append(message) }
        cluster.send(peers.map { PeerMessage(.publish, frame.bytes, to: $0) })
    }

    private func ask(_ peers: [NodeID], _ question: SubscriberQuestion, completion: @escaping @Sendable ([Int]) -> Void)
    {
        let askedAt = MonotonicClock.now
        let treatments = peers.map { punctuality.beginQuestion(to: $0, now: askedAt) }
        let answers = Collected<[Int]>(from: treatments.count { $0 == .awaited }) { answers in
            completion(answers.reduce(question.channels.map { _ in 0 }) { zip($0, $1).map(+) })
        }

        let bytes = question.bytes(of: Array(question.channels.indices))
        for (peer, treatment) in zip(peers, treatments) where treatment != .skipped {
            cluster.ask(peer, .receivers, bytes, time: PeerPunctuality.answerTime) { [self] answer in
                punctuality.noteEnd(of: peer, isAnswered: answer != nil, askedAt: askedAt, now: MonotonicClock.now)
                guard treatment == .awaited else { return }
                let counts = answer.flatMap(SubscriberQuestion.counts)
                answers.add(counts.flatMap { $0.count == question.channels.count ? [$0] : nil } ?? [])
            }
        }
    }

    // MARK: From others

    func handleFrame(_ payload: [UInt8], from peer: PeerIdentity) {
        loop.assertInLoop()
        let budget = cluster.node.redis.pubsub.backlog
        guard let (number, messages) = try? PublishedFrame.decode(payload.span, budget: budget) else { return }
        if let last = heard[peer.id], last.boot == peer.boot, last.number >= number { return }
        heard[peer.id] = (peer.boot, number)
        for message in messages { PubSubHub.of(loop).deliverUncounted(message) }
    }
}

/// The wire format of published messages: the sender's increasing frame number, then for each message the channel's
/// length, the payload's length, the channel and the payload.
///
/// A sharded message has the highest bit set in the length of its channel. Versions without sharded channels discard
/// such a frame as malformed, instead of giving the message to the wrong subscribers. So the two kinds of message never
/// share a frame.
struct PublishedFrame {
    private var writer: WireWriter
    private static let headerSize = 8
    private static let shardedBit: UInt32 = 1 << 31

    static var bytesMax: Int { PeerMessage.bytesMax(.publish) - headerSize }

    init(number: UInt64) {
        writer = WireWriter(capacity: 256)
        writer.append(number)
    }

    var bytes: [UInt8] { writer.bytes }

    static func size(of message: PublishedMessage) -> Int { 8 + message.byteCount }

    mutating func append(_ message: PublishedMessage) {
        writer.append(UInt32(message.channel.count) | (message.isSharded ? Self.shardedBit : 0))
        writer.append(UInt32(message.payloadCount))
        writer.append(raw: message.channel)
        switch message.payload {
        case .bytes(let bytes): writer.append(raw: bytes)
        case .shared(let blob): writer.append(span: blob.span)
        }
    }

    /// Messages that there is no room for are left out.
    static func decode(
        _ bytes: Span<UInt8>, budget: any MemoryBudget
    ) throws(WireError) -> (number: UInt64, messages: [PublishedMessage]) {
        var reader = WireReader(bytes)
        let number = try reader.number(UInt64.self)
        var messages: [PublishedMessage] = []
        while reader.remaining > 0 {
            let head = try reader.number(UInt32.self)
            let payloadCount = Int(try reader.number(UInt32.self))
            let channel = try reader.raw(Int(head & ~shardedBit))
            let payload = try reader.span(payloadCount)
            let message = PublishedMessage(
                channel: channel.span, payload: payload, isSharded: head & shardedBit != 0, budget: budget)
            if let message { messages.append(message) }
        }
        return (number, messages)
    }
}
