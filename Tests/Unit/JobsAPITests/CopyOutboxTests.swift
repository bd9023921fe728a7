import Cluster
import JobEngine
import Reactor
import TestSupport
import Testing

@testable import JobsAPI

struct CopyOutboxTests {
    private static let (first, second) = (NodeID("n1")!, NodeID("n2")!)

    private static func part(_ number: UInt64) -> CopyMessage {
        var part = SnapshotPart()
        (part.transfer, part.bytes) = (number, [UInt8](repeating: 7, count: SnapshotPart.bytesMax))
        return .part(part)
    }

    /// The messages that leave after one turn with these additions.
    private func sent(_ additions: [(CopyMessage, NodeID)]) throws -> [PeerMessage] {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let batches = Monitor<[[PeerMessage]]>([])
        loop.execute {
            let outbox = CopyOutbox(loop: loop) { batch in batches.withLock { $0.append(batch) } }
            for (message, node) in additions { outbox.add(message, of: JobPartitionID(rawValue: 3), to: node) }
        }
        #expect(batches.wait { !$0.isEmpty })
        #expect(batches.now.count == 1)
        return batches.now[0]
    }

    private func contents(_ message: PeerMessage) throws -> [CopyMessage] {
        try CopyMessage.all(in: message.payload.span.extracting(droppingFirst: JobMessage.size)).map(\.1)
    }

    @Test func aTurnSendsOneMessageForEachNodeAndLink() throws {
        let sent = try sent([
            (.noCopy(logID: 1), Self.first), (.noCopy(logID: 2), Self.second), (Self.part(3), Self.first),
            (.noCopy(logID: 4), Self.first),
        ])
        #expect(sent.map(\.to) == [Self.first, Self.second, Self.first])
        #expect(sent.map(\.kind) == [.control, .control, .bulk])
        #expect(
            try sent.map(contents) == [[.noCopy(logID: 1), .noCopy(logID: 4)], [.noCopy(logID: 2)], [Self.part(3)]])
    }

    @Test func aLongQueueIsSplitAndKeepsItsOrder() throws {
        let parts = (0..<10).map(Self.part)
        let sent = try sent(parts.map { ($0, Self.first) })
        #expect(sent.count == 4)
        #expect(sent.allSatisfy { $0.payload.count <= 1 << 20 })
        #expect(try sent.flatMap(contents) == parts)
    }
}
