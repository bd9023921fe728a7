package import Cluster
package import Host
import JobEngine
import Logging
import Raft
package import Reactor
package import Settings
import Synchronization

/// The job service: accepts job requests on any loop and routes them to the node that leads their partition.
///
/// All requests pass through the first loop. `JobForwarder` sends them and waits for answers. `HeldPartitions` holds
/// this node's copies and tracks the leaders. `JobPeers` carries messages to other nodes. `WaitingLeases` holds the
/// workers that wait here. `JobManifestKeeper` stores the manifest, which says where each partition began. `Pusher` and
/// `ScheduleRunner` act for the partitions that this node leads.
package actor JobService: NodeService {
    package static let questions: [PeerQuestion] = [.jobs]
    package static let messages: [FrameType] = [.jobs]

    let begin: ServiceStart
    let folder: JobFolder
    private(set) var parts: Parts?
    private(set) var isDraining = false
    /// Pending lease requests, by ticket.
    private var searches: [UInt64: WorkerSearch] = [:]
    let latestTicket = Atomic<UInt64>(0)
    /// A copy of `HeldPartitions.logShare`, for the loops of durable databases.
    let logShare = Atomic<Int>(.max)
    /// `tribe dev` signs pushes with a key of its own, unless it is given a file.
    package nonisolated let developmentKeys: PushKeys?
    /// The version of the roster whose ports were last given to the `AddressGuard`.
    var guardedRoster: RosterVersion?
    /// See `DataDirectory.isRenamed`.
    private var isRenamed: Bool

    struct Parts {
        let partitions: HeldPartitions
        let leases: WaitingLeases
        let forwarder: JobForwarder
        let searching: WorkerSearch.Context
        let keeper: JobManifestKeeper
        let cluster: NodeCluster
        let pusher: Pusher
        let schedules: ScheduleRunner
    }

    package init(_ start: ServiceStart) throws {
        begin = start
        isRenamed = start.dataDirectory?.isRenamed ?? false
        developmentKeys = start.settings.isDevelopment ? .random() : nil
        folder = try JobFolder(
            start.dataDirectory?.path, own: RaftMember(start.identity.peer), loop: start.loopSet.loops[0])
    }

    package nonisolated var loop: EventLoop { begin.loopSet.loops[0] }

    // MARK: Lifecycle

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        let peers = JobPeers(node.clusterAtStart) { [unowned cluster] in cluster.send($0) }
        let held = HeldPartitions(begin, folder, peers)
        let leases = WaitingLeases(held, breakers: node.services.all.lazy.compactMap { $0 as? any BreakerStates }.first)
        let calls = JobForwarder(held, leases, send: peers.send)

        held.leases = leases
        held.onReconcile = { [unowned self] in
            parts?.applyPartitionViews()
            logShare.store(parts?.partitions.logShare ?? .max, ordering: .relaxed)
            forgetRenameOnceConfirmed()
            reconcileDirectory()
        }
        held.moreNotices = { [unowned self] in parts?.notices ?? [] }
        peers.onDetour = { [unowned self] in parts?.handleLinkLost($0, isReset: false) }

        let core = JobBootstrap(
            own: node.identity.peer, partitions: begin.settings.jobPartitions, seed: begin.settings.placementSeed,
            roster: node.clusterAtStart.snapshot.roster, record: folder.record,
            isRenamed: isRenamed)
        let keeper = JobManifestKeeper(core, folder, loop: loop, logger: begin.logger) { [unowned cluster] in
            cluster.ask($0, .jobs, $1, completion: $2)
        } onChange: {
            held.reconcileSoon()
        }
        keeper.onFirstDraft = { [unowned self] in parts?.openGates(ofNewManifest: $0, completion: $1) }

        parts = Parts(
            partitions: held, leases: leases, forwarder: calls,
            searching: WorkerSearch.Context(calls, partitions: partitions, loop: loop), keeper: keeper,
            cluster: cluster,
            pusher: Pusher(held, leases, calls, descriptors: node.descriptors.limit), schedules: ScheduleRunner(held))
        if begin.dataDirectory == nil {
            begin.logger.info("jobs are kept in memory: they are gone when this node stops")
        }
        clusterChanged(node.clusterAtStart)
    }

    private func forgetRenameOnceConfirmed() {
        guard isRenamed, let keeper = parts?.keeper, !keeper.isUnconfirmed else { return }
        isRenamed = false
        if let directory = begin.dataDirectory { loop.offload(directory.forgetRename) {} }
    }

    package func adopt(_ settings: NodeSettings) {
        guard let parts else { return }
        parts.partitions.settings = settings
        updateGuard(parts.partitions.peers.view.snapshot.roster)
    }

    /// The retention of queues that have none of their own, as last reloaded.
    var defaultRetention: JobRetention {
        JobRetention((parts?.partitions.settings ?? LoopParts.of(loop).node.settings).jobs)
    }

    package func registryChanged(_ view: RegistryView) {
        guard let parts else { return }
        parts.partitions.wasRestored = view.lastRestore != nil
        parts.partitions.copyMark = view.copyMark(under: parts.cluster.view.snapshot.roster)
        parts.reconcileUpgrade()
    }

    package var comparedTexts: [NodeFigures.Compared: String] { [.pushKeys: pushKeys?.texts.joined() ?? ""] }

    /// The number of partitions that still need this node. A stopping node does not wait for handovers that cannot
    /// happen, but a node that an operator drains must wait for them.
    package var needing: Int {
        // An outranked node has nothing to hand over: the other nodes would not accept its jobs.
        guard let parts, parts.partitions.outrankedBy.isEmpty else { return 0 }
        let own = parts.partitions.own
        let isStopping = parts.cluster.node.isDraining
        return parts.partitions.views.count {
            $0.needs(own) || (!isStopping && $0.dependsOn(own)) || !parts.drainObstacles(in: $0).isEmpty
        }
    }

    package var drainObstacles: [String] {
        guard let parts else { return [] }
        return Set(parts.partitions.views.flatMap(parts.drainObstacles)).map(\.description).sorted()
    }

    package var holders: Set<NodeID> { Set(parts?.partitions.views.flatMap(\.members.voters).map(\.id) ?? []) }

    package var holdsOnlyCopies: Bool {
        parts.map { parts in parts.partitions.views.contains { $0.owners == [parts.partitions.own.id] } } ?? false
    }

    /// Answers all waiting lease requests. Later requests do not wait for jobs.
    package func drain() {
        isDraining = true
        for search in searches.values { search.endWaiting() }
    }

    package func stop() async {
        guard let parts else { return }
        parts.keeper.close()
        parts.forwarder.close()
        parts.leases.close()
        await withCheckedContinuation { waiter in parts.partitions.stop { waiter.resume() } }
    }

    // MARK: The cluster

    package func clusterChanged(_ view: ClusterView) {
        guard let parts else { return }
        let snapshot = view.snapshot
        let present = Set((snapshot.members + snapshot.departing).filter(\.isPresent).map(\.id))
        parts.leases.dropAbsentNodes(present.contains)
        parts.partitions.clusterChanged(view)
        parts.keeper.clusterChanged(snapshot.roster, linked: parts.partitions.peers.linked)
        parts.forwarder.missing = parts.keeper.missing
        parts.reconcileUpgrade()
        updateGuard(snapshot.roster)
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        guard let parts else { return completion([]) }
        parts.keeper.answer(payload, from: peer.id, completion: completion)
    }

    package func handleLinkLost(_ peer: NodeID) { resend(through: peer, isReset: true) }

    package func handleReconnect(_ peer: NodeID) { resend(through: peer, isReset: false) }

    private func resend(through peer: NodeID, isReset: Bool) {
        guard let parts else { return }
        parts.handleLinkLost(peer, isReset: isReset)
        for node in parts.partitions.peers.nodesBehind(peer) { parts.handleLinkLost(node, isReset: false) }
    }
}

extension JobService.Parts {
    /// Empty unless an operator drains this node. A node that stops has a time limit, and one that the roster no longer
    /// lists waits until the group has replaced it.
    fileprivate func drainObstacles(in view: JobPartitionView) -> [DrainObstacle] {
        let isListed = cluster.view.snapshot.roster[partitions.own.id] != nil
        return isListed && !cluster.node.isDraining ? view.drainObstacles(of: partitions.own) : []
    }

    /// Called when messages to or from the node may have been lost. `isReset` is true if its link broke.
    fileprivate func handleLinkLost(_ node: NodeID, isReset: Bool) {
        forwarder.handleLinkLost(node)
        partitions.handleLinkLost(node, isReset: isReset)
    }

    /// Called after `held` has recomputed its view of the partitions.
    fileprivate func applyPartitionViews() {
        let use = partitions.reports.mapValues(\.notes.use)
        keeper.resolveRivals(use, holders: Set(partitions.views.flatMap(\.members.all).map(\.id)))
        partitions.outrankedBy = keeper.outrankedBy
        forwarder.outrankedBy = keeper.outrankedBy
        leases.dismissMisplaced()
        cluster.node.live.hasJobManifest = partitions.manifest != nil && !keeper.isUnconfirmed
        reconcileUpgrade()

        // Without routes, calls wait as they do before jobs have begun.
        if keeper.isUnconfirmed {
            forwarder.updateRoutes([])
        } else if partitions.manifest?.id == keeper.manifest?.id {
            forwarder.updateRoutes(partitions.currentRoutes())
        }

        pusher.updatePushedQueues()
        schedules.updateTimetables()
    }

    /// The reasons why pushes or schedules are stalled in this node's partitions.
    var notices: [String] {
        let paused = partitions.statuses.filter(\.isLeader).compactMap(\.copy?.automation).filter(
            partitions.isSuspended)
        let isCopied = partitions.cloneCheck.standing == .copied
        let copied = partitions.copyMark.map(JobNotices.copied) ?? (isCopied ? JobNotices.unvouched : nil)
        let zones = schedules.missingZones
        return [
            paused.contains(where: \.hasPushesOrSchedules) ? copied : nil,
            paused.contains(where: \.isSuspended) ? JobNotices.suspended : nil,
            pusher.stalledCount > 0 ? JobNotices.noKeys : nil,
            zones.isEmpty ? nil : JobNotices.missingZones(zones),
        ].compactMap(\.self)
    }
}

// MARK: - Leases

extension JobService {
    func beginSearch(
        _ request: LeaseRequest, ticket: UInt64, wait: Interval, time: Interval,
        completion: @escaping (JobReply) -> Void
    ) {
        guard let parts else { return completion(.draining) }
        let shares = request.parts(by: partition)
        let search = WorkerSearch(shares, wait: isDraining ? .zero : wait, time: time, parts.searching) {
            [self] reply in
            searches[ticket] = nil
            completion(reply)
        }
        searches[ticket] = search
        search.start()
    }

    func position(ofBreaker name: String) -> BreakerPosition? { parts?.leases.breakers?.position(ofBreaker: name) }

    func withdraw(_ ticket: UInt64) { searches.removeValue(forKey: ticket)?.withdraw() }
}
