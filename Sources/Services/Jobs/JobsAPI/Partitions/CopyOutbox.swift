import Cluster
import JobEngine
import Reactor

/// Batches the messages that all partitions send during one turn of the first loop, into one message per peer and kind
/// of link (job rule: batching).
final class CopyOutbox {
    private struct OutgoingBatch {
        let node: NodeID
        let link: LinkKind
        var writer: WireWriter
    }

    /// In sending order. Messages are only appended to the last batch for their node and link.
    private var batches: [OutgoingBatch] = []
    private let loop: EventLoop
    private let send: ([PeerMessage]) -> Void

    /// The size limit of a batched message. A single message from a partition may exceed it.
    private static let bytesMax = 1 << 20

    init(loop: EventLoop, send: @escaping ([PeerMessage]) -> Void) {
        self.loop = loop
        self.send = send
    }

    func add(_ message: CopyMessage, of partition: JobPartitionID, to node: NodeID) {
        if batches.isEmpty { loop.atEndOfTurn { [self] in flush() } }
        let link = message.isBulk ? LinkKind.bulk : .control
        let size = message.size
        if let last = batches.lastIndex(where: { $0.node == node && $0.link == link }),
            batches[last].writer.bytes.count + size <= Self.bytesMax
        {
            return message.write(partition, to: &batches[last].writer)
        }
        var writer = JobMessage(.copies).writer(capacity: size)
        message.write(partition, to: &writer)
        batches.append(OutgoingBatch(node: node, link: link, writer: writer))
    }

    private func flush() {
        let messages = batches.map { PeerMessage(.jobs, $0.writer.bytes, to: $0.node, over: $0.link) }
        batches.removeAll(keepingCapacity: true)
        send(messages)
    }
}
