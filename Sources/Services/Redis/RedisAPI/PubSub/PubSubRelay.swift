import Cluster
import Host
import Reactor

/// Relays published messages between this node and all others (Cache rule 25). Runs on the first loop, which owns the
/// links.
///
/// A message goes once to each linked member over the control link, which keeps frames of this class in order. Members
/// do not announce their subscriptions, because the announcement would be too late for the first message after a
/// SUBSCRIBE. A member that reads too slowly loses messages, like a disconnected subscriber.
final class PubSubRelay {
    private let node: NodeContext
    private let others: () -> [NodeID]
    private let send: ([PeerMessage]) -> Void
    /// The messages published in this turn.
    private var outbox = PublishedFrame(number: 0)
    private var isEnding = false
    /// The latest frame number from each member's current boot. A frame with a lower number was overtaken while a link
    /// was replaced. It is dropped, so that subscribers never see messages out of order.
    private var heard: [NodeID: (boot: BootID, number: UInt64)] = [:]

    private var loop: EventLoop { node.loopSet.loops[0] }

    /// `others`: members that are linked.
    init(_ node: NodeContext, others: @escaping () -> [NodeID], send: @escaping ([PeerMessage]) -> Void) {
        self.node = node
        self.others = others
        self.send = send
    }

    // MARK: To others

    /// Queues a message, to be sent at the end of the turn.
    func post(_ message: PublishedMessage) {
        guard PublishedFrame.size(of: message) <= PublishedFrame.bytesMax else { return }
        if !outbox.hasRoom(for: message) { flush() }
        outbox.append(message)
        guard !isEnding else { return }
        isEnding = true
        loop.atEndOfTurn { [self] in
            isEnding = false
            flush()
        }
    }

    private func flush() {
        loop.assertInLoop()
        guard !outbox.isEmpty else { return }
        let payload = outbox.bytes
        outbox = PublishedFrame(number: outbox.number + 1)
        send(others().map { PeerMessage(.publish, payload, to: $0) })
    }

    // MARK: From others

    func handleFrame(_ payload: [UInt8], from peer: PeerIdentity) {
        loop.assertInLoop()
        let budget = node.redis.pubsub.backlog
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
    let number: UInt64
    private var writer: WireWriter
    private var isSharded = false
    private static let headerSize = 8
    private static let shardedBit: UInt32 = 1 << 31

    /// Messages share a frame only up to this size, so that the frame is sent in one piece.
    private static let gatheredMax = 60 << 10
    static var bytesMax: Int { PeerMessage.bytesMax(.publish) - headerSize }

    init(number: UInt64) {
        self.number = number
        writer = WireWriter(capacity: 256)
        writer.append(number)
    }

    var bytes: [UInt8] { writer.bytes }

    var isEmpty: Bool { writer.bytes.count == Self.headerSize }

    static func size(of message: PublishedMessage) -> Int { 8 + message.channel.count + message.payloadCount }

    func hasRoom(for message: PublishedMessage) -> Bool {
        isEmpty || (message.isSharded == isSharded && writer.bytes.count + Self.size(of: message) <= Self.gatheredMax)
    }

    mutating func append(_ message: PublishedMessage) {
        isSharded = message.isSharded
        writer.append(UInt32(message.channel.count) | (isSharded ? Self.shardedBit : 0))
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
    ) throws(WireFault) -> (number: UInt64, messages: [PublishedMessage]) {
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
