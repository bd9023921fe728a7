import Cluster
import Reactor
import TestSupport

@testable import Replication

/// One node of an `OrderRun`.
final class OrderNode: ForwarderBench {
    private final class CallWork: Work {
        let name: Int
        let isOwn: Bool
        unowned let node: OrderNode

        init(_ name: Int, isOwn: Bool, on node: OrderNode) {
            self.name = name
            self.isOwn = isOwn
            self.node = node
        }

        var call: OrderRun.Call { node.world.calls[name] }

        var traits: WorkTraits {
            WorkTraits(isChange: call.isChange, byteCount: 4, orderedKey: call.key, fitsLine: true)
        }

        func prepareToSend() -> ForwardedWork.Kind? { .commands }

        func write(to writer: inout WireWriter) { writer.append(UInt32(name)) }

        func run(as number: ForwardNumber) {
            var writer = WireWriter()
            writer.append(UInt32(node.world.stores[call.partition]!.latest[call.node]))
            if call.isChange { node.uncommitted = name }
            node.forwarder.handleOutcome(number, writer.bytes)
        }

        func finish(_ ending: Forwarder.Ending) {
            if isOwn { node.inFlight.remove(name) }
            guard isOwn, case .answered(.done(let outcome)) = ending else { return }
            let bytes = outcome.bytes
            node.world.calls[name].seen = OrderNode.number(in: bytes.span)
        }
    }

    let index: Int
    var believed = Dictionary(uniqueKeysWithValues: OrderRun.partitions.map { ($0, 0) })
    /// Incoming frames, by sender.
    var links: [[(at: MonotonicTime, messages: [ForwardMessage], payload: [UInt8])]] = [[], [], []]
    var news: [(at: MonotonicTime, take: (OrderNode) -> Void)] = []
    var pausedUntil: MonotonicTime = 0
    var hindrance: (route: ReplicaRoute, until: MonotonicTime) = (.wait, 0)
    var usesRelay = false
    private unowned let world: OrderRun
    private var uncommitted: Int?
    private var isWaking = false
    /// The durable client of `submitThroughWindow`.
    private var window = DurableWindow()
    private var backlog: [(isChange: Bool, key: UInt64)] = []
    private var inFlight: Set<Int> = []

    init(_ index: Int, in world: OrderRun) {
        self.index = index
        self.world = world
        super.init(idHigh: UInt64(index))
    }

    private static func number(in bytes: Span<UInt8>) -> Int {
        var reader = WireReader(bytes)
        return Int(try! reader.number(UInt32.self))
    }

    /// By default reads have a key of their own, so that no change waits for them.
    func submit(to partition: PartitionID, isChange: Bool, key: UInt64? = nil) {
        let key = key ?? (isChange ? 1 : 2)
        world.calls.append(OrderRun.Call(node: index, partition: partition, isChange: isChange, key: key, sentAt: now))
        forwarder.submit(partition, isRead: false, time: 5_000, CallWork(world.calls.count - 1, isOwn: true, on: self))
    }

    /// Queues a command for the durable partition, and submits as many as the window admits.
    func submitThroughWindow(isChange: Bool, key: UInt64) {
        backlog.append((isChange, key))
        while let (isChange, key) = backlog.first {
            let oldest = inFlight.min()
            let isAdmitted = window.admits(isRead: !isChange, isMeasured: false, key: key, firstUnanswered: oldest)
            guard isAdmitted || oldest == nil else { return }
            backlog.removeFirst()
            let name = world.calls.count
            if !isChange { window.noteRead(name, key: key, firstUnanswered: oldest ?? name) }
            inFlight.insert(name)
            submit(to: OrderRun.partitions[1], isChange: isChange, key: key)
        }
    }

    func learnPrimary(of partition: PartitionID) {
        believed[partition] = world.stores[partition]!.primary
        forwarder.routesChanged([partition])
    }

    func takeTurn() {
        now = world.now
        let due = news.filter { $0.at <= now }
        news.removeAll { $0.at <= now }
        // A node hears that its primary epoch is lost before it serves again.
        isWaking = true
        for item in due { item.take(self) }
        isWaking = false

        for sender in links.indices {
            while let (at, messages, payload) = links[sender].first, at <= now {
                links[sender].removeFirst()
                forwarder.handleMessages(messages, in: payload.span, from: OrderRun.ids[sender])
            }
        }
        for store in OrderRun.partitions.map({ world.stores[$0]! }) where store.primary == index {
            let held = Array(store.pending.prefix { $0.at <= now })
            store.pending.removeFirst(held.count)
            store.confirmedCount = held.last?.count ?? store.confirmedCount
            for (token, _, _) in held { forwarder.writeEnded(token, .held(copies: 2)) }
        }
        if now.milliseconds % Forwarder.tickInterval.milliseconds == 0 { _ = forwarder.tick() }
    }

    override func work(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, _ head: RequestHead) -> any Work {
        CallWork(Self.number(in: bytes), isOwn: false, on: self)
    }

    override func route(_ partition: PartitionID, isRead: Bool, hops: Int) -> ReplicaRoute {
        guard now >= hindrance.until else { return hindrance.route }
        // The forwarder also asks about the home of the durable partition.
        let known = partition == Self.partition ? partition : OrderRun.partitions[1]
        guard let primary = believed[known] else { return .wait }
        guard primary != index else { return isWaking ? .wait : .execute }
        guard hops < PartitionReplica.hopsMax else { return .wait }
        return .forward([OrderRun.ids[usesRelay && hops == 0 ? 3 - index - primary : primary]])
    }

    override func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer {
        let store = world.stores[partition]!
        return store.cachedReplies[id].map { .done(outcome: $0) }
            ?? (issuedAt <= store.forgottenThrough ? .forgotten : .unknown)
    }

    override func commit(_ partition: PartitionID, id: WriteID, outcome: [UInt8], demand: AckDemand, token: WriteToken)
        -> Int
    {
        let store = world.stores[partition]!
        if let name = uncommitted.take() {
            let sender = world.calls[name].node
            store.log.append((name, id))
            store.cachedReplies[id] = outcome
            store.latest[sender] = max(store.latest[sender], name)
        }
        confirm(partition, bytes: 0, mayOvertake: false, token: token)
        return 0
    }

    override func confirm(_ partition: PartitionID, bytes: Int, mayOvertake: Bool, token: WriteToken) {
        let store = world.stores[partition]!
        store.pending.append((token, store.log.count, now + .milliseconds(world.draw(0...30))))
    }
}
