import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Replication
import Settings

/// Starts a node's durable databases, and first migrates its old data, if it has any (Durable rule 12).
/// `DatabaseZeroRecord` decides the stage. This class applies it, saves it, and does its work in one task:
///
/// 1. `cache`: once all nodes are linked, the old keys of databases 8 to 15 move into their logs. The *mover*, which is
///    the primary of database 0's home, then opens gate 14, unless it finds an objection.
/// 2. `closed`: the mover waits until all nodes are quiet, runs the `DatabaseZeroMove`, and records the end in the
///    registry.
/// 3. `moved`: removes the snapshot, which would bring the old keys back into the HTTP cache.
///
/// No client reaches old data, so the snapshot that the node started from stays good until the end.
final class DatabaseZeroKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    private(set) var record: DatabaseZeroRecord
    /// The record on the disk.
    private var saved: DatabaseZeroRecord
    /// The manifest in force, while the node knows it.
    private var manifestID: UInt64?
    unowned let cluster: NodeCluster
    let directory: DataDirectory
    private let logger: Logger
    private let replication: NodeReplication
    let snapshots: SnapshotKeeper
    /// The durable databases whose hosts run on this node.
    private(set) var served: [DatabaseID] = []
    private var isWorking = false
    /// Until this time, a request from before the node knew of the old data may be in flight.
    private var quietAt = MonotonicTime.zero
    /// The node has started from a snapshot of the old database, perhaps after the move had removed its keys.
    private var mayHaveOldKeys: Bool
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

    /// Databases 8 to 15.
    static let others = DatabaseID.allDurable.filter { $0 != .durableZero }
    static let pollInterval = Interval.milliseconds(100)
    /// The pause after the disk has failed, and before the keys are weighed again.
    private static let restTime = Interval.seconds(5)

    init(
        _ record: DatabaseZeroRecord, _ directory: DataDirectory, _ cluster: NodeCluster,
        _ replication: NodeReplication, _ snapshots: SnapshotKeeper, logger: Logger
    ) {
        self.record = record
        saved = record
        self.directory = directory
        self.cluster = cluster
        self.replication = replication
        self.snapshots = snapshots
        self.logger = logger
        mayHaveOldKeys = record.stage == .closed
        beginStage()
    }

    var node: NodeContext { cluster.node }
    var loop: EventLoop { cluster.loop }
    var isQuiet: Bool { record.stage == .closed && loop.monotonicNow >= quietAt && !snapshots.lacksOldKeys }

    private func beginStage() {
        node.live.zeroStage = record.stage
        cluster.reviewVersions()
        // While a node is absent, the others copy its share, and would evict to make room.
        node.cache.spareOldKeys(record.stage.hasOldData)
        switch record.stage {
        case .waiting:
            replication.setTermRules(.undecided)
            // Their logs do not answer yet. Without hosts, the node would count as fit to be their primary.
            serve(Self.others)
        case .cache:
            replication.setTermRules(.off)
            serve([])
        case .closed:
            replication.setTermRules(.off)
            serve(Self.others)
        case .moved:
            replication.setTermRules(.on)
            serve(DatabaseID.allDurable)
        }
    }

    private func serve(_ databases: [DatabaseID]) {
        for database in served where !databases.contains(database) { replication.suspend(database) }
        replication.serve(databases.filter { !served.contains($0) })
        served = databases
    }
}

// MARK: - The task

extension DatabaseZeroKeeper: DatabaseZeroKeeping {
    func review(manifestID: UInt64?) {
        self.manifestID = manifestID
        if let manifestID, record.stage != .moved || record.manifestID != manifestID { updateRecord(manifestID) }
        guard !isWorking, hasWork else { return }
        isWorking = true
        loop.run { [self] in await work() }
    }

    private func updateRecord(_ id: UInt64) {
        let registry = cluster.registry
        let news = DatabaseZeroRecord.News(
            manifestID: id, isGateOpen: registry.view.isOpen(.durableZero, manifestID: id),
            hasMoved: registry.view.hasMoved(manifestID: id),
            isComplete: registry.peers.map { $0.isCaughtUp && !$0.isComparing } ?? false)
        let before = record
        record.update(with: news, now: loop.now)
        guard record != before else { return }
        if !before.stage.hasOldData { quietAt = loop.monotonicNow + node.live.requestTime + .seconds(1) }
        if record.stage == .moved { logger.info("database 0 is durable") }
        beginStage()
    }

    private var hasWork: Bool {
        record != saved || (record.stage != .moved && manifestID != nil) || isRegistryBehind
    }

    /// After the loss of the registry, a node that joins would take the cluster's data for old.
    private var isRegistryBehind: Bool {
        guard record.stage.isGateOpen, let id = manifestID, id == record.manifestID else { return false }
        let view = cluster.registry.view
        return !view.isOpen(.durableZero, manifestID: id) || (record.stage == .moved && !view.hasMoved(manifestID: id))
    }

    private func work() async {
        while hasWork, !node.isDraining {
            do {
                try await takeStep()
                obstacle = nil
            } catch {
                obstacle = error as? Obstacle ?? (error is WalkFault ? .partitions : .log)
            }
            switch obstacle {
            case .unsaved, .objection: await loop.sleep(for: Self.restTime)
            case .nodes, .partitions, .databases, .log, nil: await loop.sleep(for: Self.pollInterval)
            }
            review(manifestID: manifestID)
        }
        isWorking = false
    }

    private func takeStep() async throws {
        if isRegistryBehind {
            _ = await cluster.open(UpgradeGate.earlier, hasMoved: record.stage == .moved, manifestID: record.manifestID)
        }
        if record.stage == .moved, saved.stage.hasOldData { try await forgetOldKeys() }
        if case let record = record, record != saved {
            try await write { directory throws(HostFile.Fault) in try directory.save(record) }
            saved = record
        }

        if record.stage == .cache { try await openGate() }
        if isQuiet, isMover, manifestID == record.manifestID { try await moveKeys() }
    }

    private func write(_ change: @escaping @Sendable (DataDirectory) throws(HostFile.Fault) -> Void) async throws {
        let result = await awaitCallback { [directory] done in
            loop.offload({ Result { () throws(HostFile.Fault) in try change(directory) } }, completion: done)
        }
        if case .failure(let fault) = result { throw Obstacle.unsaved("\(fault)") }
    }

    private var isMover: Bool { cluster.view.partitions.master == cluster.view.snapshot.own.id }

    /// An absent node may come back with the previous release, and with keys that its clients have changed since.
    private var mayMigrate: Bool {
        record.stage == .cache && cluster.view.snapshot.isJoined && cluster.obstacles(to: .finish) == ([], [])
    }

    private func openGate() async throws {
        guard let id = manifestID, mayMigrate, !snapshots.lacksOldKeys else { return }
        if served.isEmpty {
            try await DatabaseZeroMove(node: node).gatherOldKeys(of: Self.others)
            try await write { directory throws(HostFile.Fault) in try directory.noteDurableDatabases() }
            if mayMigrate { serve(Self.others) }
        }

        guard isMover else { return }
        guard (try? await DatabaseZeroMove(node: node).load(Self.others)) != nil else { throw Obstacle.databases }
        if let objection = try await findObjection() { throw Obstacle.objection(objection) }
        guard id == manifestID, mayMigrate else { return }
        _ = await cluster.open(UpgradeGate.earlier, hasMoved: false, manifestID: id)
    }

    private func moveKeys() async throws {
        guard let log = replication.durableLog else { return }
        let closed = record
        let move = DatabaseZeroMove(node: node) { [self] fault in
            guard isMover, record == closed, !node.isDraining else { throw fault }
            obstacle = .partitions
            await loop.sleep(for: Self.pollInterval)
        }
        let state = try await move.call(.figures, log)
        if state.sealed == 0 {
            let (reports, missing) = await gatherReports()
            let awaited = missing + reports.filter { !$0.value.hasClosed(closed.manifestID) }.keys
            // A log with an append proves that an earlier mover has seen all nodes quiet.
            guard awaited.isEmpty || state.last > 0 else { throw Obstacle.nodes(awaited.sorted()) }
            obstacle = nil
            logger.info("the keys of database 0 are moving to disk")
            try await move.copy(to: log)
        }

        guard record == closed else { return }
        try await move.removeOldKeys(before: closed.closedAt)
        mayHaveOldKeys = false
        _ = await cluster.open([], hasMoved: true, manifestID: closed.manifestID)
    }

    private func forgetOldKeys() async throws {
        if mayHaveOldKeys { try await DatabaseZeroMove(node: node).removeOldKeys(before: record.closedAt) }
        mayHaveOldKeys = false
        await snapshots.discard()
    }
}
