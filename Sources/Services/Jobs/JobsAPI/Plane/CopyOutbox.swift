import Cluster
import JobEngine
import Reactor

/// Gathers what all partitions have for a peer in one turn of the first loop, and sends it as one message for each
/// kind of link (Job rule 33).
final class CopyOutbox {
    private struct Address: Hashable {
        let node: NodeID
        let link: LinkKind
    }

    private var queues: [Address: [(JobPartitionID, CopyMessage)]] = [:]
    private let loop: EventLoop
    private let send: ([PeerMessage]) -> Void

    /// Of a message, unless a single one of a partition is longer.
    private static let bytesMax = 1 << 20

    init(loop: EventLoop, send: @escaping ([PeerMessage]) -> Void) { (self.loop, self.send) = (loop, send) }

    func add(_ message: CopyMessage, of partition: JobPartitionID, to node: NodeID) {
        if queues.isEmpty { loop.atEndOfTurn { [self] in flush() } }
        queues[Address(node: node, link: message.isBulk ? .bulk : .control), default: []].append((partition, message))
    }

    private func flush() {
        var messages: [PeerMessage] = []
        for (address, queue) in queues {
            var rest = queue[...]
            while let first = rest.first {
                var size = first.1.size
                let share =
                    [first]
                    + rest.dropFirst().prefix {
                        size += $0.1.size
                        return size <= Self.bytesMax
                    }
                rest = rest.dropFirst(share.count)
                let bytes = JobMessage(.copies).bytes(capacity: share.reduce(0) { $0 + $1.1.size }) { writer in
                    for (partition, message) in share { message.write(partition, to: &writer) }
                }
                messages.append(PeerMessage(.jobs, bytes, to: address.node, over: address.link))
            }
        }
        queues = [:]
        send(messages)
    }
}
