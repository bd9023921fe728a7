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
    private var searches: [UInt64: LeaseSearch] = [:]
    let latestTicket = Atomic<UInt64>(0)
    /// `tribe dev` signs pushes with a key of its own, unless it is given a file.
    package nonisolated let developmentKeys: PushKeys?
    /// The version of the roster whose ports were last given to the `AddressGuard`.
    var guardedRoster: RosterVersion?
    /// See `DataDirectory.isRenamed`.
    private var isRenamed: Bool

    struct Parts {
        let held: HeldPartitions
        let leases: WaitingLeases
        let calls: JobForwarder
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
            start.dataDirectory?.path, own: RaftMember(start.identity.peer), loop: start.group.loops[0])
    }

    package nonisolated var loop: EventLoop { begin.group.loops[0] }

    // MARK: Lifecycle

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        let peers = JobPeers(node.clusterAtStart) { [unowned cluster] in cluster.send($0) }
        let held = HeldPartitions(begin, folder, peers)
        let leases = WaitingLeases(held, breakers: node.services.all.lazy.compactMap { $0 as? any BreakerStates }.first)
        let calls = JobForwarder(held, leases, send: peers.send) { [unowned cluster] node in
            peers.isDirect(node) && cluster.linkVersion(of: node) ?? 0 >= Hello.versionWithWatches
        }

        held.onReady = { [unowned leases] in leases.wake($0) }
        held.onReview = { [unowned self] in
            parts?.reviewed()
            forgetRenameOnceConfirmed()
        }
        held.moreNotices = { [unowned self] in parts?.notices ?? [] }
        peers.onDetour = { [unowned self] in parts?.lost($0, isReset: false) }

        let core = JobBootstrap(
            own: node.identity.peer, partitions: begin.settings.jobPartitions, seed: begin.settings.placementSeed,
            roster: node.clusterAtStart.snapshot.roster, record: folder.record,
            isRenamed: isRenamed)
        let keeper = JobManifestKeeper(core, folder, loop: loop, logger: begin.logger) { [unowned cluster] in
            cluster.ask($0, .jobs, $1, completion: $2)
        } onChange: {
            held.reviewSoon()
        }

        parts = Parts(
            held: held, leases: leases, calls: calls, keeper: keeper, cluster: cluster,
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
        parts.held.settings = settings
        updateGuard(parts.held.peers.view.snapshot.roster)
    }

    /// The retention of queues that have none of their own, as last reloaded.
    var defaultRetention: JobRetention { JobRetention((parts?.held.settings ?? LoopParts.of(loop).node.settings).jobs) }

    package func registryChanged(_ view: RegistryView) {
        guard let parts else { return }
        parts.held.wasRestored = view.lastRestore != nil
        parts.held.copyMark = view.copyMark(under: parts.cluster.view.snapshot.roster)
    }

    package var comparedTexts: [NodeFigures.Compared: String] { [.pushKeys: pushKeys?.texts.joined() ?? ""] }

    /// The number of partitions that still need this node. A stopping node does not wait for handovers that cannot
    /// happen, but a node that an operator drains must wait for them.
    package var needing: Int {
        // An outranked node has nothing to hand over: the other nodes would not accept its jobs.
        guard let parts, parts.held.outrankedBy.isEmpty else { return 0 }
        let own = parts.held.own
        let isStopping = parts.cluster.node.isDraining
        return parts.held.views.count {
            $0.needs(own) || (!isStopping && $0.dependsOn(own)) || !parts.drainObstacles(in: $0).isEmpty
        }
    }

    package var drainObstacles: [String] {
        guard let parts else { return [] }
        return Set(parts.held.views.flatMap(parts.drainObstacles)).map(\.description).sorted()
    }

    package var holders: Set<NodeID> { Set(parts?.held.views.flatMap(\.members.voters).map(\.id) ?? []) }

    package var holdsOnlyCopies: Bool {
        parts.map { parts in parts.held.views.contains { $0.homes == [parts.held.own.id] } } ?? false
    }

    /// Answers all waiting lease requests. Later requests do not wait for jobs.
    package func drain() {
        isDraining = true
        for search in searches.values { search.endWaiting() }
    }

    package func stop() async {
        guard let parts else { return }
        parts.keeper.close()
        parts.calls.close()
        parts.leases.close()
        await withCheckedContinuation { waiter in parts.held.stop { waiter.resume() } }
    }

    // MARK: The cluster

    package func clusterChanged(_ view: ClusterView) {
        guard let parts else { return }
        let snapshot = view.snapshot
        let present = Set((snapshot.members + snapshot.departing).filter(\.isPresent).map(\.id))
        parts.leases.keepWaiting(present.contains)
        parts.held.clusterChanged(view)
        parts.keeper.clusterChanged(snapshot.roster, linked: parts.held.peers.linked)
        parts.calls.missing = parts.keeper.missing
        updateGuard(snapshot.roster)
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        guard let parts else { return completion([]) }
        parts.keeper.answer(payload, from: peer.id, completion: completion)
    }

    package func lost(_ peer: NodeID) { resend(through: peer, isReset: true) }

    package func relinked(_ peer: NodeID) { resend(through: peer, isReset: false) }

    private func resend(through peer: NodeID, isReset: Bool) {
        guard let parts else { return }
        parts.lost(peer, isReset: isReset)
        for node in parts.held.peers.behind(peer) { parts.lost(node, isReset: false) }
    }
}

extension JobService.Parts {
    /// Empty unless an operator drains this node. A node that stops has a time limit, and one that the roster no longer
    /// lists waits until the group has replaced it.
    fileprivate func drainObstacles(in view: JobPartitionView) -> [DrainObstacle] {
        let isListed = cluster.view.snapshot.roster[held.own.id] != nil
        return isListed && !cluster.node.isDraining ? view.drainObstacles(of: held.own) : []
    }

    /// Called when messages to or from the node may have been lost. `isReset` is true if its link broke.
    fileprivate func lost(_ node: NodeID, isReset: Bool) {
        calls.lost(node)
        held.lost(node, isReset: isReset)
    }

    /// Called after `held` has recomputed its view of the partitions.
    fileprivate func reviewed() {
        let use = held.reports.mapValues(\.notes.use)
        keeper.weigh(use, holders: Set(held.views.flatMap(\.members.all).map(\.id)))
        held.outrankedBy = keeper.outrankedBy
        calls.outrankedBy = keeper.outrankedBy
        leases.dismissMisplaced()
        cluster.node.live.hasJobManifest = held.manifest != nil && !keeper.isUnconfirmed

        // Without routes, calls wait as they do before jobs have begun.
        if keeper.isUnconfirmed {
            calls.changed([])
        } else if held.manifest?.id == keeper.manifest?.id {
            calls.changed(held.currentRoutes())
        }

        if held.isAlone, !cluster.registry.view.isOpen(.latest),
            held.statuses.contains(where: { $0.copy?.isUsed == true })
        {
            cluster.openGates()
        }
        pusher.review()
        schedules.review()
    }

    /// The reasons why pushes or schedules are stalled in this node's partitions.
    var notices: [String] {
        let paused = held.statuses.filter(\.isLeader).compactMap(\.copy?.automation).filter(held.isSuspended)
        let copyMark = paused.contains(where: \.hasPushesOrSchedules) ? held.copyMark : nil
        let zones = schedules.missingZones
        return [
            copyMark.map(JobNotices.copied), paused.contains(where: \.isSuspended) ? JobNotices.suspended : nil,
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
        let search = LeaseSearch(
            request, wait: isDraining ? .zero : wait, time: time, parts.calls, loop: loop,
            partition: partition
        ) { [self] reply in
            searches[ticket] = nil
            completion(reply)
        }
        searches[ticket] = search
        search.start()
    }

    func position(ofBreaker name: String) -> BreakerPosition? { parts?.leases.breakers?.position(ofBreaker: name) }

    func withdraw(_ ticket: UInt64) { searches.removeValue(forKey: ticket)?.withdraw() }
}
