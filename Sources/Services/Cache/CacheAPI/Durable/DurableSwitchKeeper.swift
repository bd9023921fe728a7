import Cluster
import Host
import Logging
import Reactor
import Settings

/// Drives this node's part in switching databases 8 to 15 to durable storage. `DurableSwitch` decides the node's mode,
/// which says how far the switch has come. This class exchanges modes with peers, saves the mode to disk, and applies
/// it. Used on the first loop.
final class DurableSwitchKeeper {
    private var core: DurableSwitch
    private unowned let cluster: NodeCluster
    private let directory: DataDirectory?
    private let logger: Logger
    /// Called as soon as the switch is known to be complete, and then set to nil. It must not wait for the disk: until
    /// then the node counts as fit, and would accept a database that it has not loaded.
    private var whenComplete: (() -> Void)?
    /// Nil once the complete switch is on the disk.
    private var timer: LoopTimer?
    /// The mode that this node last sent to each peer. Cleared at every `interval`, so that the mode is sent again.
    private var told: [NodeID: DurableMode] = [:]
    private var isSaving = false
    private var saveFailure: String?

    /// The time between checks of whether the cluster can switch to durable databases.
    private static let interval = Interval.seconds(1)

    init(_ start: ServiceStart, _ cluster: NodeCluster, whenComplete: @escaping () -> Void) {
        self.cluster = cluster
        directory = start.dataDirectory
        logger = start.logger
        self.whenComplete = whenComplete
        core = DurableSwitch(
            isWanted: directory != nil, saved: directory?.durableMode ?? .off,
            isFirstStart: directory?.formerBoot == nil)
        timer = LoopTimer(loop: cluster.loop) { [unowned self] in
            told = [:]
            advanceSwitch()
        }
        timer?.start(after: Self.interval, every: Self.interval)
        advanceSwitch()
    }

    private var now: MonotonicTime { cluster.loop.monotonicNow }

    private var others: [NodeID] {
        let snapshot = cluster.view.snapshot
        return (snapshot.members + snapshot.departing.filter(\.isPresent)).map(\.id).filter { $0 != snapshot.own.id }
    }

    var isComplete: Bool { whenComplete == nil }

    /// Why databases 8 to 15 are not durable yet, although they should be, or why that is not on the disk.
    var finding: Finding? {
        guard !isComplete else { return saveFailure.map { Finding(.switchUnsaved, $0) } }
        guard core.reported(at: now) != .off else { return nil }
        let trouble: Trouble = core.meansDurable ? .databasesAwaitSwitch : .databasesNotSwitched
        if let saveFailure { return Finding(trouble, ": \(saveFailure)") }
        let awaited = core.awaited(of: others).map(\.text).joined(separator: ", ")
        let step = core.goal >= .switched ? "have finished the switch" : "run this release and have a data directory"
        return Finding(trouble, " until all nodes \(step)" + (awaited.isEmpty ? "" : ": waiting for \(awaited)"))
    }

    /// Notes the peer's mode, which `question` carries, and returns this node's mode.
    func answer(_ question: [UInt8], from peer: NodeID) -> [UInt8] {
        recordPeerMode(question, from: peer)
        return [core.reported(at: now).rawValue]
    }

    /// Forgets a peer's mode, because the peer may come back with another release.
    func handleLinkLost(_ peer: NodeID) {
        core.peers[peer] = nil
        told[peer] = nil
    }

    /// The peer may have forgotten this node's mode.
    func handleReconnect(_ peer: NodeID) { told[peer] = nil }

    func advanceSwitch() {
        guard timer != nil else { return }
        // The current list of nodes is known only once the peer port is open. Until then `protocolFloor` is nil.
        if let floor = cluster.protocolFloor {
            core.updateGoal(others: others, hasAnySwitched: floor >= Hello.versionWithDurableDatabases, at: now)
        }
        let live = cluster.node.live
        if live.hasDurableDatabases != core.meansDurable {
            live.hasDurableDatabases = core.meansDurable
            if live.hasServedVolatileDatabases {
                core.quietAt = now + max(live.requestTime, Self.interval) + Self.interval
            }
            cluster.node.announceDatabaseSwitch()
        }
        if core.goal != core.saved { save(core.goal) }
        if core.saved >= .switched { cluster.refusePeers(below: Hello.versionWithDurableDatabases) }
        sendModeToPeers()
        if core.saved == .complete { timer.take()?.close() }
        guard core.goal == .complete, let serve = whenComplete.take() else { return }
        logger.info("databases 8 to 15 are durable")
        serve()
    }

    private func sendModeToPeers() {
        let mode = core.reported(at: now)
        for peer in others where mode != .off && told[peer] != mode && cluster.view.snapshot.links[peer] != nil {
            told[peer] = mode
            cluster.ask(peer, .durableSwitch, [mode.rawValue]) { [self] answer in
                if let answer { recordPeerMode(answer, from: peer) }
            }
        }
    }

    /// Records a peer's mode. An answer that names none is tolerated.
    private func recordPeerMode(_ bytes: [UInt8], from peer: NodeID) {
        core.peers[peer] = bytes.first.flatMap(DurableMode.init)
        advanceSwitch()
    }

    private func save(_ mode: DurableMode) {
        guard !isSaving else { return }
        isSaving = true
        cluster.loop.offload { [directory] in
            Result { () throws(HostFile.Fault) in try directory?.save(mode) }
        } completion: { [self] result in
            isSaving = false
            if case .failure(let fault) = result {
                saveFailure = "\(fault)"
                return
            }
            core.saved = mode
            saveFailure = nil
            advanceSwitch()
        }
    }
}
