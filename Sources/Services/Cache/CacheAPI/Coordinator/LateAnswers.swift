import Cluster
import Replication

/// Answers to other nodes for which there was no room on the way: more had come to one peer at once than its link
/// keeps. They go a few at a time until they are through, or nobody waits for them any more. A pure core.
struct LateAnswers {
    /// Between two tries, milliseconds.
    static let interval: UInt64 = 5
    /// Bytes for one peer in one try, unless a single answer is longer: half of what a link has room for.
    static let bytesPerTry = OutboundQueue.bytesMax(.request) / 2
    /// An answer is given up after so long, milliseconds: its link has no room, or there is none.
    static let timeMax: UInt64 = 10_000
    /// Bytes for all peers. Past it the newest are given up, and whoever waits for them is told at its deadline.
    static let bytesMax = 256 << 20
    /// With more for one peer, what it wants to read waits.
    static let crowdedMin = 32 << 20

    private struct Item {
        let number: ForwardNumber
        let message: [UInt8]
        let since: UInt64
    }

    private struct Queue {
        var items: [Item] = []
        var bytes = 0
    }

    private var queues: [NodeID: Queue] = [:]
    /// When those that were tried last had first found no room.
    private var tried: [NodeID: [ForwardNumber: UInt64]] = [:]
    var bytes: Int { queues.values.reduce(0) { $0 + $1.bytes } }
    /// Peers whose link has broken, and that have sent nothing since.
    private var gone: Set<NodeID> = []

    var isEmpty: Bool { queues.isEmpty }
    var crowded: Set<NodeID> { Set(queues.lazy.filter { $0.value.bytes > Self.crowdedMin }.map(\.key)) }

    /// `now`: monotonic milliseconds.
    mutating func append(_ message: [UInt8], _ number: ForwardNumber, to peer: NodeID, now: UInt64) {
        guard !gone.contains(peer) else { return }
        let since = tried[peer]?[number] ?? now
        guard now < since + Self.timeMax, bytes + message.count <= Self.bytesMax else { return }
        queues[peer, default: Queue()].items.append(Item(number: number, message: message, since: since))
        queues[peer]?.bytes += message.count
    }

    /// Some for each peer, to be tried now.
    mutating func take() -> [(peer: NodeID, messages: [[UInt8]])] {
        tried = [:]
        var taken: [(peer: NodeID, messages: [[UInt8]])] = []
        for (peer, waiting) in queues.sorted(by: { $0.key < $1.key }) {
            var size = 0
            let some = waiting.items.prefix { item in
                defer { size += item.message.count }
                return size == 0 || size + item.message.count <= Self.bytesPerTry
            }
            let left = Array(waiting.items.dropFirst(some.count))
            let takenBytes = some.reduce(0) { $0 + $1.message.count }
            queues[peer] = left.isEmpty ? nil : Queue(items: left, bytes: waiting.bytes - takenBytes)
            tried[peer] = Dictionary(some.map { ($0.number, $0.since) }) { first, _ in first }
            taken.append((peer, some.map(\.message)))
        }
        return taken
    }

    /// The link to it has broken: who waited there has sent its requests elsewhere.
    mutating func lost(_ peer: NodeID) {
        gone.insert(peer)
        queues[peer] = nil
        tried[peer] = nil
    }

    mutating func heard(_ peer: NodeID) { if !gone.isEmpty { gone.remove(peer) } }
}
