import Cluster
import TestSupport
import Testing

struct PeerOutboxTests {
    private let a = NodeID("a")!
    private let b = NodeID("b")!

    @Test func messagesToOneNodeShareAFrame() {
        var outbox = PeerOutbox(.replication, linkForLong: .control)
        for (byte, peer) in [(1 as UInt8, a), (2, b), (3, a)] { outbox.append(to: peer) { $0.append(byte) } }
        #expect(
            outbox.drainMessages() == [
                PeerMessage(.replication, [1, 3], to: a), PeerMessage(.replication, [2], to: b),
            ])
        #expect(outbox.isEmpty && outbox.drainMessages().isEmpty)
    }

    @Test func aMessageThatSharesNoFrameKeepsItsPlace() {
        var outbox = PeerOutbox(.replication, linkForLong: .control)
        let bulk = PeerMessage(.replication, [9], to: a, over: .bulk)
        outbox.append(to: a) { $0.append(UInt8(1)) }
        outbox.append(bulk)
        outbox.append(to: a) { $0.append(UInt8(2)) }
        #expect(
            outbox.drainMessages() == [
                PeerMessage(.replication, [1], to: a), bulk, PeerMessage(.replication, [2], to: a),
            ])
    }

    @Test(arguments: LinkKind.allCases) func shortMessagesShareFramesThatFitAndLongOnesGoAlone(_ linkForLong: LinkKind)
    {
        var random = SeededRandom(seed: 7)
        let messages = (0..<200).map { count in
            let size =
                count % 10 == 0
                ? 70_000 : count % 10 == 5 ? PeerOutbox.sharedMax : Int.random(in: 1...5_000, using: &random)
            return [UInt8](repeating: UInt8(count), count: size)
        }
        var outbox = PeerOutbox(.exchange, linkForLong: linkForLong)
        for message in messages { outbox.append(to: a) { $0.append(raw: message) } }
        let frames = outbox.drainMessages()
        #expect(frames.flatMap(\.payload) == messages.flatMap { $0 })
        let long = frames.filter { $0.payload.count > LinkKind.control.payloadMax }
        #expect(long.map(\.payload) == messages.filter { $0.count > PeerOutbox.sharedMax })
        #expect(frames.count { $0.kind == .bulk } == (linkForLong == .bulk ? long.count : 0))
        #expect(frames.count <= 60)
    }
}
