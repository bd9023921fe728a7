import Cluster
import Host
import Reactor
import TestSupport
import Testing

@testable import Node
@testable import RedisAPI

/// Published messages are relayed between nodes (cache rule: published messages).
@Suite struct PubSubRelayTests {
    private static let node = TestNode.ofOneLoop
    private var node: NodeContext { Self.node.context }
    private var loop: EventLoop { node.loopSet.loops[0] }

    private func message(_ payload: String, to channel: String = "order") -> PublishedMessage {
        PublishedMessage(channel: channel.utf8.span, payload: payload.utf8.span, budget: node.redis.pubsub.backlog)!
    }

    @Test func messagesOfATurnShareAFrameAndAQuestionAndKeepTheirOrder() {
        let frames = Monitor<[(payloads: [String], channels: Int)]>([])
        let counts = Monitor<[Int]>([])
        let long = String(repeating: "x", count: 100_000)
        let posts = [("a", ""), ("a", "short"), ("bb", "other"), ("a", long), ("ccc", "behind it")]
        loop.wait {
            let outbox = RelayOutbox(loop: loop) { messages, question, answer in
                let payloads = messages.map { String(decoding: $0.payloadBytes, as: UTF8.self) }
                frames.withLock { $0.append((payloads, question.channels.count)) }
                answer(question.channels.map(\.count))
            }
            for (channel, payload) in posts {
                outbox.post(message(payload, to: channel)) { count in counts.withLock { $0.append(count) } }
            }
            outbox.post(message("an event", to: "uncounted"), counted: nil)
        }
        #expect(counts.wait { $0 == [1, 1, 2, 1, 3] })
        #expect(frames.now.map(\.payloads) == [["", "short", "other"], [long], ["behind it", "an event"]])
        #expect(frames.now.map(\.channels) == [2, 1, 1])
    }

    @Test func aLateNodeIsAwaitedAgainOnlyAfterTenPunctualSeconds() {
        let peer = NodeID("n2")!
        var punctuality = PeerPunctuality()
        func ask(at now: MonotonicTime) -> PeerPunctuality.Treatment { punctuality.beginQuestion(to: peer, now: now) }
        #expect(ask(at: 0) == .awaited)
        punctuality.noteEnd(of: peer, isAnswered: false, askedAt: 0, now: 250)
        #expect([ask(at: 5_000), ask(at: 5_001)] == [.probed, .skipped])
        punctuality.noteEnd(of: peer, isAnswered: false, askedAt: 5_000, now: 5_250)
        #expect(ask(at: 15_000) == .probed)
        punctuality.noteEnd(of: peer, isAnswered: true, askedAt: 15_000, now: 15_001)
        #expect(ask(at: 15_250) == .awaited)

        // Its link breaks, which says nothing about the next process there.
        punctuality.noteEnd(of: peer, isAnswered: false, askedAt: 15_250, now: 15_260)
        #expect((0...PeerPunctuality.openMax).count { _ in ask(at: 15_300) == .awaited } == PeerPunctuality.openMax)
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
            #expect(throws: WireError.self) {
                _ = try PublishedFrame.decode(part.span, budget: node.redis.pubsub.backlog)
            }
        }
    }
}
