import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication
import TestSupport
import Web

@testable import CacheAPI
@testable import Node
@testable import RedisAPI

/// Nodes of this process whose coordinators reach each other without links, and whose replicas only name a primary: a
/// node's own for each partition, until a test says otherwise. What is written is copied nowhere.
/// Only their caches work.
final class CoordinatedNodes: Sendable {
    let nodes: [NodeRuntime]
    let board: Board

    init(count: Int, loops: Int, tokens: [TokenEntry]? = nil) {
        nodes = (0..<count).map { _ in TestNode.start(loops: loops, tokens: tokens) }
        board = Board(count: count)
        for (index, node) in nodes.enumerated() { connect(index, node) }
    }

    private func connect(_ index: Int, _ node: NodeRuntime) {
        let (loopSet, board) = (node.context.loopSet, board)
        // The nodes outlive their test and may still send, so they keep this object alive.
        let port = ForwardPort(loopSet: loopSet) { [self] frames in
            for frame in frames { deliver(frame.payload, from: index, to: frame.to) }
        }
        board.state.withLock { $0.ports.append(port) }
        for loop in loopSet.loops {
            loop.wait {
                let replicas = BoardReplicas(board, own: index, loop: loop)
                let coordinator = Coordinator(loop: loop, node: node.context, replicas: replicas, port: port)
                LoopCache.of(loop).coordinator = coordinator
                let (redis, pool) = (LoopRedis.of(loop), CommandPool(coordinator))
                (redis.executor.coordinator, redis.executor.commandPool) = (coordinator, pool)
                coordinator.commands = PeerCommands(pool: pool, waits: redis.waits)
            }
        }
    }

    /// On the first loop of the sender, whose messages the network may eat.
    private func deliver(_ payload: [UInt8], from index: Int, to peer: NodeID) {
        guard let target = Board.index(of: peer), let sender = Board.id(index) else { return }
        let (isCut, port, own) = board.state.withLock { state in
            (state.isCut(index, target) || state.hasNoRoom(index, target), state.ports[target], state.ports[index])
        }
        let firsts = (nodes[index].context.loopSet.loops[0], nodes[target].context.loopSet.loops[0])
        guard !isCut else { return firsts.0.execute { own.handleUnsent(payload, to: peer) } }
        firsts.1.execute { try? port.handleFrame(payload, from: sender) }
    }

    // MARK: Test controls

    /// From now on nothing gets from one to the other, and what is under way is lost.
    func cut(_ left: Int, _ right: Int) {
        let ports = board.state.withLock { state in
            state.cuts.insert([left, right])
            return state.ports
        }
        for (own, other) in [(left, right), (right, left)] {
            let first = nodes[own].context.loopSet.loops[0]
            first.wait { ports[own].handleLinkLost(Board.id(other)!) }
        }
    }

    /// Nil: nobody.
    func setPrimary(_ primary: Int?, of partition: PartitionID) {
        board.state.withLock { $0.primaries[Int(partition.rawValue)] = primary }
        for node in nodes {
            let loop = node.context.loopSet.loops[node.context.cache.loopIndex(of: partition)]
            loop.wait { LoopRedis.of(loop).executor.coordinator.forwarder.routesChanged([partition]) }
        }
    }

    /// Runs `body` while nothing may be done with the partition of `key` at that node.
    func holding(_ key: String, at node: Int, _ body: () throws -> Void) rethrows {
        let (partition, cache) = (partition(of: key), nodes[node].context.cache)
        let loop = nodes[node].context.loopSet.loops[cache.loopIndex(of: partition)]
        let ticket = Monitor<PartitionReservations.Ticket?>(nil)
        loop.wait {
            cache.shards[loop.index].assumeIsolated { shard in
                shard.reserve([partition]) { _, granted in ticket.withLock { $0 = granted } }
            }
        }
        defer {
            loop.wait {
                cache.shards[loop.index].assumeIsolated { shard in shard.release(ticket.withLock { $0! }) }
            }
        }
        try body()
    }

    func partition(of name: String) -> PartitionID {
        let key = Array(name.utf8)
        return PartitionID(of: key.span, seed: nodes[0].context.cache.seed)
    }

    /// Whether a forwarder of that node has an unfinished request.
    func hasRequests(at node: Int) -> Bool {
        nodes[node].context.loopSet.loops.contains { loop in
            loop.wait { !LoopRedis.of(loop).executor.coordinator.forwarder.isEmpty }
        }
    }

    func primary(of key: String) -> Int? { board.state.withLock { $0.primaries[Int(partition(of: key).rawValue)] } }

    /// A key whose primary is that node.
    func key(of node: Int, _ name: String = "key") -> String {
        (0...).lazy.map { "\(name)-\($0)" }.first { self.primary(of: $0) == node }!
    }
}

/// The state shared by the replicas of all nodes.
final class Board: Sendable {
    struct State {
        var ports: [ForwardPort] = []
        /// By partition.
        var primaries: [Int?]
        var cuts: Set<[Int]> = []
        /// From, to, and how many payloads find no room there from now on.
        var refusals: [[Int]: Int] = [:]
        var outcomes: [WriteID: [UInt8]] = [:]
        /// The acknowledgement demands of the writes, in order.
        var demands: [AckDemand] = []
        /// How the next writes end; then they are held by as many as ought to.
        var ends: [WriteEnd] = []
        var isPartial = false
        /// These nodes have stood still.
        var stale: Set<Int> = []
        /// Input that reached any node before this monotonic time is stale.
        var stalledUntil: MonotonicTime = 0
        var mayLackEntries = false
        /// The next write loses its primary epoch and its cached reply, and the next primary hides its entries.
        var losesNextWrite = false
        var outside: Set<Int> = []

        mutating func hasNoRoom(_ source: Int, _ target: Int) -> Bool {
            guard let count = refusals[[source, target]], count > 0 else { return false }
            refusals[[source, target]] = count - 1
            return true
        }

        func isCut(_ left: Int, _ right: Int) -> Bool { cuts.contains([left, right]) || cuts.contains([right, left]) }
    }

    let state: Monitor<State>
    let count: Int

    init(count: Int) {
        self.count = count
        state = Monitor(State(primaries: (0..<PartitionID.count).map { $0 % count }))
    }

    static func id(_ index: Int) -> NodeID? { NodeID("n\(index)") }

    static func index(of id: NodeID) -> Int? { Int(id.text.dropFirst()) }
}

/// The replicas of one loop.
final class BoardReplicas: ReplicaService {
    private let board: Board
    private let own: Int
    private let loop: EventLoop
    var observer: (any ReplicaObserver)?
    let isSolo = false

    init(_ board: Board, own: Int, loop: EventLoop) {
        self.board = board
        self.own = own
        self.loop = loop
    }

    func route(_ partition: PartitionID, isRead: Bool, hops: Int) -> ReplicaRoute {
        switch board.state.withLock({ $0.primaries[Int(partition.rawValue)] }) {
        case own: .execute
        case let primary?: .forward([Board.id(primary)!])
        case nil: .wait
        }
    }

    func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer {
        board.state.withLock { $0.outcomes[id] }.map { .done(outcome: $0) } ?? .unknown
    }

    func isUnknown(_ id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> Bool {
        answer(to: id, issuedAt: issuedAt, partition) == .unknown
    }

    func commit(_ partition: PartitionID, id: WriteID, outcome: [UInt8], demand: AckDemand, token: WriteToken) -> Int {
        precondition(route(partition, isRead: false, hops: 0) == .execute, "a write where nobody serves")
        let end = board.state.withLock { state in
            if state.losesNextWrite {
                state.losesNextWrite = false
                state.mayLackEntries = true
                return WriteEnd.refused(.primaryEpochLost)
            }
            state.outcomes[id] = state.outcomes[id] ?? outcome
            state.demands.append(demand)
            return state.ends.isEmpty ? WriteEnd.held(copies: copiesWanted) : state.ends.removeFirst()
        }
        let box = LoopBound(self, on: loop)
        loop.execute { box.value.observer?.writeEnded(token, end) }
        return 0
    }

    func cacheAccess(of partition: PartitionID, since arrival: Moment?) -> CacheAccess { .open }

    var inputMoment: Moment { Moment(monotonic: .zero, wall: .zero) }

    func mayLackEntries(in partition: PartitionID) -> Bool { board.state.withLock { $0.mayLackEntries } }
    func hasWholeContents(of partition: PartitionID) -> Bool { true }
    func commitDrops() {}
    func durableAccess(of partition: PartitionID) -> DurableAccess { .served }
    func beginRequest(in partition: PartitionID) {}
    func isClean(_ partition: PartitionID) -> Bool { false }
    func confirm(_ partition: PartitionID, bytes: Int, mayOvertake: Bool, token: WriteToken) {}

    var isStale: Bool { board.state.withLock { $0.stale.contains(own) } }

    func isStale(since arrival: MonotonicTime) -> Bool {
        board.state.withLock { $0.stale.contains(own) || arrival < $0.stalledUntil }
    }

    var isOutside: Bool { board.state.withLock { $0.outside.contains(own) } }

    func holdsReadLease(_ partition: PartitionID) -> Bool { false }
    func holds(_ partition: PartitionID) -> Bool { true }

    var copiesWanted: Int { 2 }

    func copiesMax(_ partition: PartitionID) -> Int { board.state.withLock { board.count - 1 - $0.cuts.count } }

    func isPartial(_ partition: PartitionID) -> Bool { board.state.withLock { $0.isPartial } }

    var isAlone: Bool { board.count == 1 }
}
