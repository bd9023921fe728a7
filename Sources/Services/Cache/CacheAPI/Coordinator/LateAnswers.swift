import Cluster
import Reactor
import Replication

/// Queues answers to forwarded requests that did not fit in the link to their peer. They are retried a few at a time,
/// until they are sent or time out. This type does no I/O: `ForwardPort` sends the answers.
struct LateAnswers {
    /// The time between retries.
    static let interval = Interval.milliseconds(5)
    /// The most bytes for one peer per retry, unless a single answer is longer. This is half of a link's capacity.
    static let bytesPerTry = OutboundQueue.bytesMax(.request) / 2
    /// An answer is dropped once its link has been full or down for this long.
    static let timeMax = Interval.seconds(10)
    /// The most bytes queued for all peers. Further answers are dropped, and their requests time out.
    static let bytesMax = 256 << 20
    /// While more than this many bytes are queued for a peer, this node holds back the reads that the peer forwards.
    static let crowdedMin = 32 << 20

    private struct Item {
        let number: ForwardNumber
        let message: [UInt8]
        let since: MonotonicTime
    }

    private struct Queue {
        var items: [Item] = []
        var bytes = 0
    }

    private var queues: [NodeID: Queue] = [:]
    /// When each answer of the latest retry was first queued. An answer that fails again keeps this time, so that
    /// `timeMax` counts from its first failure.
    private var tried: [NodeID: [ForwardNumber: MonotonicTime]] = [:]
    var bytes: Int { queues.values.reduce(0) { $0 + $1.bytes } }
    /// The peers that have sent nothing since their link broke.
    private var gone: Set<NodeID> = []

    var isEmpty: Bool { queues.isEmpty }
    var crowded: Set<NodeID> { Set(queues.lazy.filter { $0.value.bytes > Self.crowdedMin }.map(\.key)) }

    /// Queues an answer, unless its peer is gone or a limit is reached.
    mutating func append(_ message: [UInt8], _ number: ForwardNumber, to peer: NodeID, now: MonotonicTime) {
        guard !gone.contains(peer) else { return }
        let since = tried[peer]?[number] ?? now
        guard now < since + Self.timeMax, bytes + message.count <= Self.bytesMax else { return }
        queues[peer, default: Queue()].items.append(Item(number: number, message: message, since: since))
        queues[peer]?.bytes += message.count
    }

    /// Takes the next few answers to retry for each peer.
    mutating func takeRetries() -> [(peer: NodeID, messages: [[UInt8]])] {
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

    /// Drops the answers for a peer whose link has broken. That peer reroutes its requests.
    mutating func handleLinkLost(_ peer: NodeID) {
        gone.insert(peer)
        queues[peer] = nil
        tried[peer] = nil
    }

    mutating func recordContact(_ peer: NodeID) { if !gone.isEmpty { gone.remove(peer) } }
}
