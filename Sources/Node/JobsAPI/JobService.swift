package import Cluster
package import Host
import JobEngine
import Logging
import Reactor
package import Settings
import Synchronization

/// The job plane as a service of its node: takes requests about jobs on any loop and brings them to the node that leads
/// their partition.
///
/// All of them pass the first loop. `JobCalls` sends them and waits for answers, `HeldPartitions` has this node's
/// copies and knows who leads what, `WaitingLeases` has the workers that wait here, and `JobPlaneKeeper` the record of
/// where each partition began.
package final class JobService: NodeService, @unchecked Sendable {
    // What changes is used on the first loop only.

    package static let questions: [PeerQuestion] = [.jobs]
    package static let messages: [FrameType] = [.jobs]

    let begin: ServiceStart
    let folder: JobFolder
    private(set) var parts: Parts?
    private(set) var isDraining = false
    /// Leases under way, by their tickets.
    private var searches: [UInt64: LeaseSearch] = [:]
    let latestTicket = Atomic<UInt64>(0)

    struct Parts {
        let held: HeldPartitions
        let leases: WaitingLeases
        let calls: JobCalls
        let keeper: JobPlaneKeeper
        let cluster: NodeCluster
    }

    package init(_ start: ServiceStart) throws {
        begin = start
        folder = try JobFolder(start.dataDirectory?.path, loop: start.group.loops[0])
    }

    var loop: EventLoop { begin.group.loops[0] }

    // MARK: Life

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        let held = HeldPartitions(begin, folder, node.clusterAtStart) { [unowned cluster] in cluster.send($0) }
        let leases = WaitingLeases(held)
        let calls = JobCalls(held, leases) { [unowned cluster] in cluster.send($0) }
        held.onReady = { [unowned leases] in leases.wake($0) }
        held.onReview = { [unowned held, unowned leases, unowned calls] in
            leases.dismissMisplaced()
            calls.changed(held.groups.map(\.route))
        }
        let core = JobGenesis(
            own: node.identity.peer, partitions: begin.settings.jobPartitions, seed: begin.settings.placementSeed,
            roster: node.clusterAtStart.snapshot.roster, record: folder.record)
        let keeper = JobPlaneKeeper(core, folder, loop: loop, logger: begin.logger) { [unowned cluster] in
            cluster.ask($0, .jobs, $1, completion: $2)
        } onChange: {
            held.reviewSoon()
        }
        parts = Parts(held: held, leases: leases, calls: calls, keeper: keeper, cluster: cluster)
        if begin.dataDirectory == nil {
            begin.logger.info("jobs are kept in memory: they are gone when this node stops")
        }
        clusterChanged(node.clusterAtStart)
    }

    package func adopt(_ settings: NodeSettings) { parts?.held.settings = settings }

    package var needing: Int { parts.map { parts in parts.held.groups.count { $0.needs(parts.held.own) } } ?? 0 }

    /// Leases that wait are answered; nothing waits from now on.
    package func drain() {
        isDraining = true
        for search in searches.values { search.endWaiting() }
    }

    package func stop(completion: @escaping () -> Void) {
        guard let parts else { return completion() }
        parts.keeper.close()
        parts.calls.close()
        parts.held.stop(completion: completion)
    }

    // MARK: The cluster

    package func clusterChanged(_ view: ClusterView) {
        guard let parts else { return }
        let snapshot = view.snapshot
        var linked: [NodeID: NodeUID] = [:]
        let members = snapshot.members + snapshot.departing
        for member in members where snapshot.knowsJobs(member.id) { linked[member.id] = member.identity?.uid }
        let present = Set(members.filter(\.isPresent).map(\.id))
        parts.leases.keepWaiting(present.contains)
        parts.held.clusterChanged(view, linked: linked)
        parts.keeper.clusterChanged(snapshot.roster, linked: linked)
        parts.calls.missing = parts.keeper.missing
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void
    ) {
        guard let parts else { return completion([]) }
        parts.keeper.answer(payload, completion: completion)
    }

    package func lost(_ peer: NodeID) {
        parts?.calls.lost(peer)
        parts?.held.lost(peer, isReset: true)
    }
}

// MARK: - Requests, on the first loop

extension JobService {
    func beginSearch(
        _ request: LeaseRequest, ticket: UInt64, wait: UInt64, time: UInt64, completion: @escaping (JobReply) -> Void
    ) {
        guard let parts else { return completion(.draining) }
        let search = LeaseSearch(
            request, wait: isDraining ? 0 : wait, time: time, parts.calls, loop: loop,
            partition: partition
        ) { [self] reply in
            searches[ticket] = nil
            completion(reply)
        }
        searches[ticket] = search
        search.start()
    }

    func withdraw(_ ticket: UInt64) { searches.removeValue(forKey: ticket)?.withdraw() }
}

extension ClusterSnapshot {
    /// Whether there is a link to that node, and it is of a release that has jobs.
    fileprivate func knowsJobs(_ id: NodeID) -> Bool {
        links[id] != nil && protocols[id] ?? 0 >= FrameType.jobs.versionMin
    }
}
