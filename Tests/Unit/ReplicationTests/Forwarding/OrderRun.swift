import Cluster
import Reactor
import TestSupport

@testable import Replication

/// Three forwarders on ordered links. Each streams changes and reads to a cache partition and to a durable one.
final class OrderRun {
    /// A client's request. Its name is its place in `calls`, so names rise in sending order.
    struct Call {
        let node: Int
        let partition: PartitionID
        let isChange: Bool
        let key: UInt64
        let sentAt: MonotonicTime
        /// Once confirmed: the latest change of its node that had taken effect before it.
        var seen: Int?
    }

    /// One partition's data and cached replies, which all nodes share.
    final class Store {
        var primary = 0
        var log: [(name: Int, id: WriteID)] = []
        /// A lost primary epoch can take back only later entries of the log.
        var confirmedCount = 0
        var cachedReplies: [WriteID: [UInt8]] = [:]
        var forgottenThrough: WallTime = 0
        var pending: [(token: WriteToken, count: Int, at: MonotonicTime)] = []
        var latest = [0, 0, 0]
    }

    static let ids = [ForwarderBench.a, ForwarderBench.b, ForwarderBench.c]
    static let partitions = [ForwarderBench.partition, PartitionID(rawValue: UInt16(PartitionID.durable.lowerBound))]
    private static let step: Interval = 10

    var random: SeededRandom
    var calls: [Call] = []
    let stores = Dictionary(uniqueKeysWithValues: partitions.map { ($0, Store()) })
    private(set) var nodes: [OrderNode] = []
    private(set) var now: MonotonicTime = 1_000
    /// When a request was last handed back.
    private(set) var bouncedAt: MonotonicTime = 0
    private let delayMax: UInt64

    init(seed: UInt64, ignoresPredecessors: Bool = false) {
        random = SeededRandom(seed: seed)
        delayMax = .random(in: 1...50, using: &random)
        nodes = Self.ids.indices.map { OrderNode($0, in: self) }
        for node in nodes { node.ignoresPredecessors = ignoresPredecessors }
    }

    func draw(_ range: ClosedRange<UInt64>) -> UInt64 { .random(in: range, using: &random) }

    /// Each node sends a change to each partition every 10 ms, and now and then a read.
    func pass(_ time: Interval, isStreaming: Bool = true, hasFaults: Bool = false) {
        for _ in 0..<time.milliseconds / Self.step.milliseconds {
            now += Self.step
            if hasFaults, draw(0...15) == 0 { causeFault() }
            for node in nodes where node.pausedUntil <= now {
                node.takeTurn()
                for partition in Self.partitions where isStreaming {
                    node.submit(to: partition, isChange: true)
                    if draw(0...9) == 0 { node.submit(to: partition, isChange: false) }
                }
                for frame in node.forwarder.takeOutput() { send(frame, from: node, mayFail: hasFaults) }
            }
        }
    }

    private func send(_ frame: PeerMessage, from node: OrderNode, mayFail: Bool) {
        let payload = frame.payload
        var messages = try! ForwardCodec.decode(payload.span)
        if messages.contains(where: { $0.body == .early || $0.body == .reroute }) { bouncedAt = now }
        if mayFail, draw(0...60) == 0 {
            func isRequest(_ message: ForwardMessage) -> Bool {
                if case .request = message.body { true } else { false }
            }
            let numbers = messages.filter(isRequest).map(\.number)
            messages.removeAll(where: isRequest)
            node.news.append((now + .milliseconds(draw(0...30)), { $0.forwarder.handleUnsent(numbers, to: frame.to) }))
        }
        nodes[Self.ids.firstIndex(of: frame.to)!].links[node.index].append(
            (now + .milliseconds(draw(0...delayMax)), messages, payload))
    }

    private func causeFault() {
        let node = nodes[Int(draw(0...2))]
        let other = nodes[(node.index + Int(draw(1...2))) % 3]
        let partition = Self.partitions[Int(draw(0...1))]
        switch draw(0...6) {
        case 0: node.pausedUntil = now + .milliseconds(draw(0...700))
        case 1: node.hindrance = (.wait, now + .milliseconds(draw(0...400)))
        case 2: node.hindrance = (.full, now + .milliseconds(draw(0...40)))
        case 3: node.usesRelay.toggle()
        case 4:
            for (one, peer) in [(node, other), (other, node)] {
                one.links[peer.index] = []
                one.news.append((now, { [id = Self.ids[peer.index]] in $0.forwarder.handleLinkLost(id) }))
            }
        case 5: move(partition, to: node.index)
        default:
            guard draw(0...3) == 0 else { return }
            stores[partition]!.cachedReplies = [:]
            stores[partition]!.forgottenThrough = WallTime(
                milliseconds: now.milliseconds + node.wallOffset.milliseconds)
        }
    }

    /// The old primary epoch loses some of its unconfirmed changes, and each node learns of the new one late.
    func move(_ partition: PartitionID, to primary: Int) {
        let store = stores[partition]!
        for _ in 0..<draw(0...UInt64(store.log.count - store.confirmedCount)) {
            store.cachedReplies[store.log.removeLast().id] = nil
        }
        store.latest = nodes.map { node in store.log.last { calls[$0.name].node == node.index }?.name ?? 0 }
        for (token, _, _) in store.pending {
            nodes[store.primary].news.append((now, { $0.forwarder.writeEnded(token, .refused(.primaryEpochLost)) }))
        }
        store.pending = []
        nodes[store.primary].believed[partition] = nil
        store.primary = primary
        for node in nodes {
            node.news.append((now + .milliseconds(draw(10...300)), { $0.learnPrimary(of: partition) }))
        }
    }

    /// The confirmed reads that have seen a later confirmed write of their own key and client.
    var readsOfTheFuture: [Int] {
        calls.indices.filter { name in
            let read = calls[name]
            guard !read.isChange, let seen = read.seen, seen > name else { return false }
            return calls[name...seen].contains {
                $0.isChange && $0.seen != nil && ($0.node, $0.key) == (read.node, read.key)
            }
        }
    }

    /// The first broken promise, if any.
    var violation: String? {
        for partition in Self.partitions {
            let log = stores[partition]!.log.map(\.name)
            guard Set(log).count == log.count else { return "a change took effect twice" }
            for node in nodes.indices {
                func isConfirmed(_ name: Int) -> Bool { calls[name].node == node && calls[name].seen != nil }
                let confirmed = calls.indices.filter { isConfirmed($0) && calls[$0].partition == partition }
                guard log.filter(isConfirmed) == confirmed.filter({ calls[$0].isChange }) else {
                    return "changes of node \(node) to \(partition) are lost or out of order"
                }
                var latest = 0
                for name in confirmed {
                    if calls[name].isChange { latest = name }
                    if !calls[name].isChange, calls[name].seen! < latest { return "read \(name) misses \(latest)" }
                }
            }
        }
        return nil
    }
}
