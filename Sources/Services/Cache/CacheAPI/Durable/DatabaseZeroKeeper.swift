import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Replication
import Settings

/// Drives this node's part in making Redis database 0 durable (Durable rule 12). `DatabaseZeroRecord` decides the
/// stage. This class applies it, saves it, and does the work of each stage in one task:
///
/// 1. `closed`: waits until its clients' requests have timed out, and saves a snapshot. It is then *quiet*.
/// 2. The primary of the database's home waits until all nodes are quiet, runs the `DatabaseZeroMove`, and records the
///    end in the registry.
/// 3. `moved`: removes the snapshot, which would bring the old keys back into the HTTP cache.
final class DatabaseZeroKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    private var record: DatabaseZeroRecord
    /// The record on the disk.
    private var saved: DatabaseZeroRecord
    /// The manifest in force, while the node knows it.
    private var manifestID: UInt64?
    unowned let cluster: NodeCluster
    private let directory: DataDirectory?
    private let logger: Logger
    private let replication: NodeReplication
    private let snapshots: SnapshotKeeper?
    private let durableSwitch: DurableSwitchKeeper?
    private var isWorking = false
    private var quietAt = MonotonicTime.zero
    private var isQuiet = false
    /// The node has started from a snapshot of the old database, perhaps after the move had removed its keys.
    private var mayHaveOldKeys: Bool
    /// Why the last step of the task did not end.
    private var obstacle: Obstacle?
    private var leftBehind: (keys: Int, until: MonotonicTime)?

    private enum Obstacle: Error {
        case nodes([NodeID])
        case unsaved(String)
        case snapshot
        case partitions
        case log
    }

    private static let pollInterval = Interval.milliseconds(100)
    /// The pause after the disk has failed.
    private static let restTime = Interval.seconds(5)

    init(
        _ record: DatabaseZeroRecord, _ start: ServiceStart, _ cluster: NodeCluster, _ replication: NodeReplication,
        _ snapshots: SnapshotKeeper?, _ durableSwitch: DurableSwitchKeeper?
    ) {
        self.record = record
        saved = record
        self.cluster = cluster
        directory = start.dataDirectory
        logger = start.logger
        self.replication = replication
        self.snapshots = snapshots
        self.durableSwitch = durableSwitch
        mayHaveOldKeys = record.stage == .closed
        beginStage()
    }

    var node: NodeContext { cluster.node }
    private var loop: EventLoop { cluster.loop }

    /// An older node cannot serve the database, or read a request for it. One can join only a server that has run
    /// alone.
    private var hasOlderPeers: Bool { !cluster.obstacles(to: .finish).older.isEmpty }

    private func beginStage() {
        isQuiet = false
        quietAt = loop.monotonicNow + max(node.live.requestTime, .seconds(1)) + .seconds(1)
        snapshots?.isForced = record.stage == .closed
        snapshots?.hasMoved = record.stage == .moved
        reviewPeers()
    }

    /// Gives clients the present stage. Call it when the links have changed.
    func reviewPeers() {
        let stage = record.stage == .moved && hasOlderPeers ? .waiting : record.stage
        replication.setTermRules(termRules)
        let before = node.live.zeroStage
        guard stage != before else { return }
        node.live.zeroStage = stage
        if (stage == .cache) != (before == .cache) { node.announceDatabaseSwitch() }
        if stage == .moved { replication.serve([.durableZero]) } else { replication.suspend(.durableZero) }
    }

    /// A node without a data directory keeps database 0 as a cache, and promises no queue there.
    private var termRules: TermRules {
        guard !hasOlderPeers else { return .off }
        switch record.stage {
        case .moved: return .on
        case .waiting: return .undecided
        case .closed: return .off
        case .cache:
            guard directory == nil else { return .off }
            return manifestID.map { cluster.registry.view.isOpen(.finish, manifestID: $0) } == true ? .on : .undecided
        }
    }

    func makeReport() async -> DatabaseZeroReport {
        let cache = node.cache
        let moving = await node.loopSet.gather { await cache.shards[$0.index].keptBytesOfHTTPCache }.reduce(0, +)
        return DatabaseZeroReport(
            stage: record.stage, manifestID: record.manifestID, hasDisk: directory != nil,
            hasDurableDatabases: durableSwitch?.isComplete == true, isQuiet: isQuiet,
            room: max(0, cache.account.limits.keptMaxOfZero - (cache.account.kept - moving)))
    }

    /// The reports of all nodes that answer, this one included. A node that has left the roster may still have clients.
    func gatherReports() async -> (all: [NodeID: DatabaseZeroReport], missing: [NodeID]) {
        let snapshot = cluster.view.snapshot
        let nodes = snapshot.members + snapshot.departing.filter(\.isPresent)
        let others = nodes.map(\.id).filter { $0 != snapshot.own.id }.sorted()
        let answers = await loop.gather(others) { [self] id in
            await cluster.ask(id, .databaseZero, []).flatMap(DatabaseZeroReport.read)
        }
        var all = [snapshot.own.id: await makeReport()]
        for (id, answer) in zip(others, answers) { all[id] = answer }
        return (all, others.filter { all[$0] == nil })
    }
}

// MARK: - The task

extension DatabaseZeroKeeper: DatabaseZeroKeeping {
    func review(manifestID: UInt64?) {
        self.manifestID = manifestID
        if let manifestID, record.stage != .moved || record.manifestID != manifestID { updateRecord(manifestID) }
        if directory == nil { replication.setTermRules(termRules) }
        guard !isWorking, hasWork else { return }
        isWorking = true
        loop.run { [self] in await work() }
    }

    private func updateRecord(_ id: UInt64) {
        let registry = cluster.registry
        let news = DatabaseZeroRecord.News(
            manifestID: id, isGateOpen: registry.view.isOpen(.finish, manifestID: id),
            hasMoved: registry.view.hasMoved(manifestID: id),
            isComplete: registry.peers.map { $0.isCaughtUp && !$0.isComparing } ?? false)
        let before = record
        record.update(with: news, hasDisk: directory != nil, now: loop.now)
        guard record != before else { return }
        if record.stage == .closed { logger.info("database 0 is closed while its keys move to disk") }
        if record.stage == .moved { logger.info("database 0 is durable") }
        beginStage()
    }

    private var hasWork: Bool {
        record != saved || record.stage == .closed || (record.stage == .waiting && manifestID != nil)
            || isRegistryBehind
    }

    /// After the loss of the registry, a node that joins would take database 0 for a cache.
    private var isRegistryBehind: Bool {
        guard record.stage == .closed || record.stage == .moved, let id = manifestID, id == record.manifestID else {
            return false
        }
        let view = cluster.registry.view
        return !view.isOpen(.finish, manifestID: id) || (record.stage == .moved && !view.hasMoved(manifestID: id))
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
            case .unsaved, .snapshot: await loop.sleep(for: Self.restTime)
            case .nodes, .partitions, .log, nil: await loop.sleep(for: Self.pollInterval)
            }
            review(manifestID: manifestID)
        }
        isWorking = false
    }

    private func takeStep() async throws {
        if isRegistryBehind {
            _ = await cluster.open(
                UpgradeGate.allCases, hasMoved: record.stage == .moved, manifestID: record.manifestID)
        }
        if record.stage == .moved, saved.stage == .closed { try await forgetOldKeys() }
        if record != saved { try await save() }
        guard record.stage == .closed, loop.monotonicNow >= quietAt else { return }
        if !isQuiet {
            let closed = record
            guard await snapshots?.bringUpToDate() == true else { throw Obstacle.snapshot }
            isQuiet = record == closed
        }
        if isMover { try await moveKeys() }
    }

    private func save() async throws {
        let record = record
        let result = await awaitCallback { [directory] done in
            loop.offload({ Result { () throws(HostFile.Fault) in try directory?.save(record) } }, completion: done)
        }
        if case .failure(let fault) = result { throw Obstacle.unsaved("\(fault)") }
        saved = record
    }

    private var isMover: Bool {
        isQuiet && manifestID == record.manifestID && cluster.view.partitions.master == cluster.view.snapshot.own.id
    }

    private func moveKeys() async throws {
        guard let log = replication.durableLog else { return }
        let closed = record
        let move = DatabaseZeroMove(node: node) { [self] fault in
            guard isMover, !node.isDraining else { throw fault }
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
            note(left: try await move.copy(to: log, room: reports.values.map(\.room).min() ?? 0))
        }

        guard record == closed else { return }
        try await move.removeOldKeys(before: closed.closedAt)
        mayHaveOldKeys = false
        _ = await cluster.open([], hasMoved: true, manifestID: closed.manifestID)
    }

    private func note(left keys: Int) {
        guard keys > 0 else { return }
        leftBehind = (keys, loop.monotonicNow + .hours(1))
        logger.warning("keys of database 0 did not fit, and were dropped", metadata: ["keys": "\(keys)"])
    }

    private func forgetOldKeys() async throws {
        if mayHaveOldKeys { try await DatabaseZeroMove(node: node).removeOldKeys(before: record.closedAt) }
        mayHaveOldKeys = false
        guard await snapshots?.bringUpToDate() == true else { throw Obstacle.snapshot }
    }
}

// MARK: - Status

extension DatabaseZeroKeeper {
    var findings: [Finding] {
        var findings: [Finding] = []
        switch node.live.zeroStage {
        case .waiting:
            let cause = record.stage == .moved ? "all nodes run this release" : "this node knows the cluster's jobs"
            findings.append(Finding(.databaseZeroWaits, cause))
        case .closed: findings.append(Finding(.databaseZeroMoving, obstacleText))
        case .cache, .moved: break
        }
        if case .unsaved(let reason) = obstacle { findings.append(Finding(.databaseZeroUnsaved, reason)) }
        if let leftBehind, loop.monotonicNow < leftBehind.until {
            findings.append(Finding(.databaseZeroLeftKeys, "\(leftBehind.keys)"))
        }
        return findings
    }

    private var obstacleText: String {
        switch obstacle {
        case .nodes(let nodes): ": waiting for \(nodes.phrase)"
        case .snapshot: ": it cannot save a snapshot"
        case .partitions: ": waiting for the nodes that may have its newest keys"
        case .log: ": job partition 0 does not take its log"
        case .unsaved, nil: ""
        }
    }
}
