import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Replication
import Settings

/// Takes a node through one `DatabaseMove`, and starts the durable databases that it leads to
/// (durable rules: first move, second move). `MoveRecord` decides the stage. This class applies it, saves it, and does
/// its work in one task:
///
/// 1. `cache`: for database 0, see `MoveKeeper+OldData`. Databases 1 to 7 wait for `tribe upgrade finish`.
/// 2. `closed`: the *mover*, which is the primary of database 0's home, waits until all nodes are quiet, runs the
///    `KeyMover`, and records the end in the registry.
/// 3. `moved`: the node serves the databases.
final class MoveKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    let move: DatabaseMove
    private(set) var record: MoveRecord
    /// The record on the disk.
    private var saved: MoveRecord
    /// The manifest in force, while the node knows it.
    private(set) var manifestID: UInt64?
    unowned let cluster: NodeCluster
    let directory: DataDirectory
    private let logger: Logger
    let replication: NodeReplication
    let snapshots: SnapshotKeeper
    /// The durable databases whose hosts this keeper has started.
    private(set) var served: [DatabaseID] = []
    private var isWorking = false
    /// Until this time, a request from before the node knew of old data may be in flight.
    private var quietAt = MonotonicTime.zero
    /// The node has started from a snapshot of the old database 0, perhaps after the move had removed its keys.
    var mayHaveOldKeys: Bool
    /// The node has not served the caches since a crash emptied its memory.
    private var mayHaveLostKeys: Bool
    /// The sources that had keys at the finish, and none after such a crash.
    private(set) var lost: [DatabaseID] = []
    /// Whether the caches were empty when the node met a manifest whose move has ended. Nil until then.
    private var wasEmpty: Bool?
    /// Whether this node has made sure that all linked nodes know the fixed plan.
    private var hasSpreadPlan = false
    /// Why the last step of the task did not end.
    private(set) var obstacle: Obstacle?

    enum Obstacle: Error {
        case nodes([NodeID])
        case unsaved(String)
        case objection(String)
        case partitions
        case databases
        case log
    }

    static let pollInterval = Interval.milliseconds(100)
    /// The pause after the disk has failed, and before the keys are weighed again.
    private static let restTime = Interval.seconds(5)

    init(
        _ move: DatabaseMove, _ record: MoveRecord, _ directory: DataDirectory, _ cluster: NodeCluster,
        _ replication: NodeReplication, _ snapshots: SnapshotKeeper, logger: Logger
    ) {
        self.move = move
        self.record = record
        saved = record
        self.directory = directory
        self.cluster = cluster
        self.replication = replication
        self.snapshots = snapshots
        self.logger = logger
        mayHaveOldKeys = record.stage == .closed
        mayHaveLostKeys = !snapshots.isOfCleanStop
        applyRecord()
    }

    var node: NodeContext { cluster.node }
    var loop: EventLoop { cluster.loop }

    /// Whether the sources can no longer change through this node, even if it restarts.
    var isQuiet: Bool {
        guard record.stage == .closed else { return false }
        switch move {
        case .zero: return loop.monotonicNow >= quietAt && !snapshots.lacksOldKeys
        case .oneToSeven: return saved.stage == .closed
        }
    }

    private func applyRecord() {
        node.live.setStage(record.stage, of: move)
        guard move == .oneToSeven else { return applyStageOfZero() }
        node.cache.account.hasMoved = record.stage == .moved
        serve(record.stage == .moved ? move.sources.map(\.durable) : [])
    }

    func serve(_ databases: [DatabaseID]) {
        for database in served where !databases.contains(database) { replication.suspend(database) }
        replication.serve(databases.filter { !served.contains($0) })
        served = databases
    }
}

// MARK: - The task

extension MoveKeeper: MoveKeeping {
    func reconcile(manifestID: UInt64?) {
        self.manifestID = manifestID
        if let manifestID, record.stage != .moved || record.manifestID != manifestID { updateRecord(manifestID) }
        if move == .oneToSeven, record.stage == .cache { checkIfEmpty() }
        guard !isWorking, hasWork else { return }
        isWorking = true
        loop.run { [self] in await work() }
    }

    var mayHaveKeys: Bool { wasEmpty != true }

    private var isRegistryComplete: Bool { cluster.registry.peers.map { $0.isCaughtUp && !$0.isComparing } ?? false }

    private func checkIfEmpty() {
        // Soon the caches get copies of the other side's entries, which are not this node's to guard.
        guard wasEmpty == nil, cluster.registry.view.hasEverEnded(move) else { return }
        wasEmpty = false
        loop.run { [self, cache = node.cache] in
            let counts = await node.loopSet.gather { await cache.shards[$0.index].entriesOfCaches }
            wasEmpty = counts.allSatisfy { $0 == 0 }
        }
    }

    private func updateRecord(_ id: UInt64) {
        let registry = cluster.registry
        let news = MoveRecord.News(
            manifestID: id, isGateOpen: registry.view.hasBegun(move, manifestID: id),
            hasMoved: registry.view.hasEnded(move, manifestID: id), plan: registry.view.plan(of: move, manifestID: id),
            isComplete: isRegistryComplete)
        let before = record
        record.update(with: news, now: loop.now)
        if record.stage == .cache { mayHaveLostKeys = false }
        guard record != before else { return }
        if !before.stage.hasOldKeys { quietAt = loop.monotonicNow + node.live.requestTime + .seconds(1) }
        if record.stage == .moved { logger.info("\(move.phrase) \(move == .zero ? "is" : "are") durable") }
        applyRecord()
    }

    private var hasWork: Bool {
        guard record == saved, !isRegistryBehind else { return true }
        if move == .oneToSeven, record.stage == .cache { return false }
        return record.stage != .moved && manifestID != nil
    }

    /// After the loss of the registry, a node that joins would take the cluster's data for old.
    private var isRegistryBehind: Bool {
        guard record.stage.isGateOpen, let id = manifestID, id == record.manifestID else { return false }
        let view = cluster.registry.view
        return !view.hasBegun(move, manifestID: id) || (record.stage == .moved && !view.hasEnded(move, manifestID: id))
            || (record.plan.isFixed && view.plan(of: move, manifestID: id)?.isFixed != true)
    }

    private func work() async {
        while hasWork, !node.isDraining {
            do {
                try await takeStep()
                obstacle = nil
            } catch {
                obstacle = error as? Obstacle ?? (error is WalkError ? .partitions : .log)
            }
            switch obstacle {
            case .unsaved, .objection: await loop.sleep(for: Self.restTime)
            case .nodes, .partitions, .databases, .log, nil: await loop.sleep(for: Self.pollInterval)
            }
            reconcile(manifestID: manifestID)
        }
        isWorking = false
    }

    private func takeStep() async throws {
        if isRegistryBehind {
            _ = await cluster.record(
                move, plan: record.plan, hasMoved: record.stage == .moved, manifestID: record.manifestID)
        }
        if move == .zero, record.stage == .moved, saved.stage.hasOldKeys { try await forgetOldKeys() }
        try await saveRecord()

        if move == .zero, record.stage == .cache { try await openGate() }
        if isMover, manifestID == record.manifestID, isQuiet { try await moveKeys() }
    }

    private func saveRecord() async throws {
        guard case let record = record, record != saved else { return }
        try await write { [move] directory throws(HostFile.Failure) in try directory.save(record, of: move) }
        saved = record
    }

    func write(_ change: @escaping @Sendable (DataDirectory) throws(HostFile.Failure) -> Void) async throws {
        let result = await awaitCallback { [directory] done in
            loop.offload({ Result { () throws(HostFile.Failure) in try change(directory) } }, completion: done)
        }
        if case .failure(let failure) = result { throw Obstacle.unsaved("\(failure)") }
    }
}

// MARK: - The mover

extension MoveKeeper {
    var isMover: Bool { cluster.view.partitions.master == cluster.view.snapshot.own.id }

    private func moveKeys() async throws {
        guard let log = replication.durableLog else { return }
        let id = record.manifestID
        let mover = KeyMover(node: node) { [self] failure in
            guard isMover, isClosed(id), !node.isDraining else { throw failure }
            obstacle = .partitions
            await loop.sleep(for: Self.pollInterval)
        }
        try await begin(mover, log, manifestID: id)
        guard isClosed(id) else { return }
        obstacle = nil

        // The first log has the plan, and its seal deletes that.
        let plan = record.plan
        let sources = try await mover.findSources(of: move)
        for source in sources.reversed() {
            let moves = !plan.caches.contains(source.database)
            let keys = try await mover.copy(source, to: log, withKeys: moves)
            if moves, keys == 0, mayHaveLostKeys, plan.filled.contains(source.database) {
                lost.insert(source.database, at: 0)
            }
        }

        for source in sources where isClosed(id) && !plan.spares(source.database) {
            try await mover.removeKeys(of: source, through: plan.isFixed ? plan.fixedAt : record.closedAt)
        }
        guard isClosed(id) else { return }
        mayHaveOldKeys = false
        _ = await cluster.record(move, plan: plan, hasMoved: true, manifestID: id)
    }

    private func isClosed(_ id: UInt64) -> Bool { record.stage == .closed && record.manifestID == id }

    /// Makes the first append, which proves to any later mover that all nodes were quiet, and fixes the plan.
    private func begin(_ mover: KeyMover, _ log: any DurableLog, manifestID id: UInt64) async throws {
        let first = move.sources[0].durable
        var plan = record.plan
        let state = try await mover.call(.figures, of: first, log).state
        if state.last == 0 {
            let (reports, missing) = await gatherReports()
            let awaited = missing + reports.filter { !$0.value.hasClosed(id) }.keys
            guard awaited.isEmpty else { throw Obstacle.nodes(awaited.sorted()) }
            logger.info("the keys of \(move.phrase) are moving to disk")
            plan.fixedAt = reports.values.map(\.time).max() ?? loop.now
            try await mover.begin(first, log, with: plan)
        }

        guard move == .oneToSeven, !hasSpreadPlan else { return }
        plan = record.plan.isFixed ? record.plan : try await mover.readPlan(in: first, log)
        let outcome = await cluster.record(move, plan: plan, manifestID: id)
        guard isClosed(id) else { return }
        updateRecord(id)
        try await saveRecord()
        guard record.plan.isFixed, !cluster.isStillSpreading(outcome) else { throw Obstacle.log }
        hasSpreadPlan = true
    }
}

extension CacheShard {
    fileprivate var entriesOfCaches: Int { DatabaseID.caches.reduce(0) { $0 + entries(of: $1) } }
}

extension DatabaseMove {
    var phrase: String {
        switch self {
        case .zero: "database 0"
        case .oneToSeven: "databases 1 to 7"
        }
    }
}
