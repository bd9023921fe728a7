import Cluster
import Host
import Reactor
import TestSupport
import Testing

@testable import Node
@testable import RedisAPI

/// Published messages are relayed between nodes (Cache rule 25).
@Suite struct PubSubRelayTests {
    private static let node = TestNode.ofOneLoop
    private var node: NodeContext { Self.node.context }
    private var loop: EventLoop { node.loopSet.loops[0] }

    private func message(_ payload: String, to channel: String = "order") -> PublishedMessage {
        PublishedMessage(channel: channel.utf8.span, payload: payload.utf8.span, budget: node.redis.pubsub.backlog)!
    }

    @Test func messagesOfATurnLeaveTogetherForEachMemberInTheirOrder() throws {
        let sent = Monitor<[PeerMessage]>([])
        let members = ["n2", "n3"].compactMap { NodeID($0) }
        let payloads =
            ["", "short", String(repeating: "x", count: 100_000), "behind it"]
            + Array(repeating: String(repeating: "y", count: 25_000), count: 5)
        loop.wait {
            let relay = PubSubRelay(node, others: { members }, send: { messages in sent.withLock { $0 += messages } })
            for payload in payloads { relay.post(message(payload)) }
        }
        #expect(sent.wait { $0.count == 10 })
        for member in members {
            let frames = sent.now.filter { $0.to == member }
            #expect(frames.allSatisfy { $0.type == .publish && $0.kind == .control })
            let read = try frames.map { try PublishedFrame.decode($0.payload.span, budget: node.redis.pubsub.backlog) }
            #expect(read.map(\.number) == Array(0..<5))
            let found = read.flatMap(\.messages).map { String(decoding: $0.payloadBytes, as: UTF8.self) }
            #expect(found == payloads)
        }
    }

    @Test func aFrameThatWasOvertakenIsDropped() throws {
        let subscriber = try RESPLineClient(Self.node)
        try subscriber.send(["SUBSCRIBE", "order"])
        #expect(try subscriber.lines(6).last == ":1")
        let before = PeerIdentity(id: NodeID("n9")!, uid: NodeUID(high: 1, low: 9), boot: BootID(rawValue: 5))
        let after = PeerIdentity(id: before.id, uid: before.uid, boot: BootID(rawValue: 6))
        let frames: [(UInt64, String, PeerIdentity)] = [
            (1, "a", before), (3, "c", before), (2, "b", before), (3, "c", before), (0, "new start", after),
        ]
        for (number, text, sender) in frames {
            loop.wait {
                var frame = PublishedFrame(number: number)
                frame.append(message(text))
                LoopParts.of(loop).nodeCluster.handlePeerMessage(.publish, frame.bytes, from: sender)
            }
        }
        for expected in ["a", "c", "new start"] { #expect(try subscriber.lines(7).last == expected) }
    }

    @Test func truncatedFramesAreRejected() throws {
        var frame = PublishedFrame(number: 1)
        frame.append(message("text"))
        for count in frame.bytes.indices where count != 8 {
            let part = Array(frame.bytes.prefix(count))
            #expect(throws: WireFault.self) {
                _ = try PublishedFrame.decode(part.span, budget: node.redis.pubsub.backlog)
            }
        }
    }
}
