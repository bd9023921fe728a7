import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Web

/// The result of a recovery, which gives some partitions a new log.
struct JobRecovery: Sendable {
    let partitions: Int
    /// The number of those partitions for which no node had a copy.
    let empty: Int
    var salvaged: [JobSalvage] = []
    /// A line for each file that could not be salvaged.
    var failures: [String] = []
    /// Durable databases that restart empty, and those that resume from a copy that may be out of date.
    var lostDatabases: [UInt8] = []
    var rewoundDatabases: [UInt8] = []
}

// Operator actions for when a node never joined or a partition has lost its majority
// (job rules: bootstrap, damaged files). Each call changes the manifest. Runs on the first loop.
extension JobService.Parts {
    typealias RecoveryCompletion = (Result<JobRecovery, Problem>) -> Void

    /// Starts the job service without waiting for these nodes, which have never been up. Or ends the wait of sole
    /// voters for any of them.
    func begin(without nodes: [NodeID], time: Interval, completion: @escaping RecoveryCompletion) {
        let hasBegun = keeper.manifest != nil && !keeper.isUnconfirmed
        guard !hasBegun || !partitions.awaitedPeers.isEmpty else {
            let detail = "Jobs have already begun. If a node has lost its disk: tribe jobs recover."
            return completion(.failure(Problem(.conflict, detail)))
        }
        if let problem = objection(toGivingUp: nodes) { return completion(.failure(problem)) }
        let there = nodes.filter(isThere)
        guard there.isEmpty else {
            let detail = "\(there.phrase) can be reached: jobs begin with it once all others are there."
            return completion(.failure(Problem(.conflict, detail)))
        }

        if hasBegun {
            let held = partitions.all.count { $0.assumeIsolated { $0.isHeldBack } }
            partitions.logger.warning("an operator has ended the wait for a second node")
            partitions.awaitsPeer = false
            return completion(.success(JobRecovery(partitions: held, empty: 0)))
        }
        let recovery = JobRecovery(partitions: partitions.all.count, empty: partitions.all.count)
        found([:], without: nodes, recovery, time, completion)
    }

    /// Restarts the partitions that lack a majority without these nodes, from the best remaining copy or else empty.
    func recover(_ nodes: [NodeID], time: Interval, completion: @escaping RecoveryCompletion) {
        guard keeper.manifest != nil else {
            let detail = "Jobs have not begun, so none are lost. To begin without a node: tribe jobs begin."
            return completion(.failure(Problem(.conflict, detail)))
        }
        if let suspicion = partitions.suspicion {
            let detail =
                "A recovery could keep the wrong replica: \(JobNotices.staleDiskSuspected(suspicion)). Then try again."
            return completion(.failure(Problem(.conflict, detail)))
        }
        if let problem = objection(toGivingUp: nodes) { return completion(.failure(problem)) }

        let blocked = partitions.views.filter { $0.outage?.nodes.contains(where: nodes.contains) == true }
        let others = Set(blocked.flatMap { $0.outage?.nodes ?? [] }).subtracting(nodes).sorted()
        guard !blocked.isEmpty, others.isEmpty else {
            let hint = partitions.awaitsPeer ? " If jobs wait for a second node, use tribe jobs begin." : ""
            let detail =
                blocked.isEmpty
                ? "No queue is waiting for \(nodes.phrase): there is nothing to recover.\(hint)"
                : "These queues are also waiting for \(others.phrase): repair that first, or name it too."
            return completion(.failure(Problem(.conflict, detail)))
        }

        let founders = blocked.map { ($0.id, $0.bestCopy ?? $0.owners.first(where: isLinked) ?? partitions.own.id) }
        var recovery = JobRecovery(partitions: blocked.count, empty: blocked.count { $0.bestCopy == nil })
        recovery.lostDatabases = databases(in: blocked.filter { $0.bestCopy == nil })
        recovery.rewoundDatabases = databases(in: blocked.filter { $0.bestCopy != nil })
        let gone = nodes.filter { !isLinked($0) }
        found(Dictionary(uniqueKeysWithValues: founders), without: gone, recovery, time, completion)
    }

    /// The durable databases whose logs lie in these partitions.
    private func databases(in views: [JobPartitionView]) -> [UInt8] {
        cluster.node.live.durableDatabases.map(\.shown.value).filter { number in
            views.contains { $0.id == DurableLogCall(database: number, .figures).partition(of: partitions.all.count) }
        }
    }

    /// Restarts the partitions that have no intact copy, using the readable parts of this node's damaged files.
    func salvage(time: Interval, completion: @escaping RecoveryCompletion) {
        if let problem = objection(toGivingUp: []) { return completion(.failure(problem)) }
        let damaged = zip(partitions.all, partitions.views).filter { partition, partitionView in
            guard partition.assumeIsolated({ $0.isVacant }) else { return false }
            return partitionView.outage != nil && partitionView.bestCopy == nil && partition.file?.damaged != nil
        }.map(\.0)
        guard !damaged.isEmpty else {
            let detail =
                "\(partitions.own) has no damaged file that is the last replica of its jobs. "
                + "Send this to the node that has; if an undamaged replica is left and queues still wait, "
                + "use tribe jobs recover."
            return completion(.failure(Problem(.conflict, detail)))
        }

        let files = damaged.compactMap { partition in partition.file.map { ($0, partition.id) } }
        for partition in damaged { partition.assumeIsolated { $0.state = .busy } }
        partitions.loop.offload { [count = partitions.all.count] in
            files.map { file, id in Result { () throws(JobStoreError) in try JobSalvage(file, id, of: count) } }
        } completion: { results in
            for partition in damaged { partition.assumeIsolated { $0.state = .absent } }
            let salvaged = results.compactMap { try? $0.get() }
            var recovery = JobRecovery(partitions: salvaged.count, empty: 0, salvaged: salvaged)
            for case ((_, let id), .failure(let failure)) in zip(files, results) {
                recovery.failures.append(
                    "The salvage failed for job partition \(id.rawValue): \(failure). Restore a backup, or use tribe "
                        + "jobs recover.")
            }
            guard !salvaged.isEmpty else {
                return completion(.failure(Problem(.storageFailed, recovery.failures.joined(separator: " "))))
            }

            let behind = salvaged.filter(\.lacksLatest).map(\.partition)
            let lost = salvaged.flatMap(\.lostDatabases)
            recovery.rewoundDatabases = databases(in: partitions.views.filter { behind.contains($0.id) }).filter {
                !lost.contains($0)
            }
            let founders = Dictionary(uniqueKeysWithValues: salvaged.map { ($0.partition, partitions.own.id) })
            found(founders, without: [], recovery, time, completion)
        }
    }

    private func objection(toGivingUp nodes: [NodeID]) -> Problem? {
        let roster = cluster.view.snapshot.roster
        let voters = Set(partitions.views.flatMap(\.members.voters).map(\.id))
        let unknown = nodes.filter { roster[$0] == nil && !voters.contains($0) }
        guard unknown.isEmpty else { return Problem(.notFound, "The roster has no node \(unknown.phrase).") }
        if let hidden = nodes.first(where: { isThere($0) && !isLinked($0) }) {
            return Problem(.conflict, "\(hidden) does not answer, but other nodes see it: try again, or stop it first.")
        }
        let missing = roster.nodes.map(\.id).filter { !nodes.contains($0) && !isLinked($0) }
        guard !missing.isEmpty else { return nil }
        let remedy = nodes.isEmpty ? "remove it from the roster" : "name it too"
        return Problem(.noQuorum, "\(missing.phrase) can't be reached, and has to agree: start it, or \(remedy).")
    }

    private func found(
        _ founders: [JobPartitionID: NodeID], without nodes: [NodeID], _ recovery: JobRecovery, _ time: Interval,
        _ completion: @escaping RecoveryCompletion
    ) {
        let before = keeper.manifest
        partitions.awaitsPeer = false
        partitions.logger.warning(
            "an operator is restarting job partitions",
            metadata: [
                "partitions": "\(recovery.partitions)", "empty": "\(recovery.empty)", "without": "\(nodes.phrase)",
            ])

        keeper.giveUp(Set(nodes), founders: founders, time: time) { isInForce in
            guard isInForce, let manifest = keeper.manifest else {
                let detail = "The other nodes have not agreed in time, or another such change is under way. Try again."
                return completion(.failure(Problem(.deadline, detail)))
            }
            // A concurrent request to another node may have changed the manifest instead.
            let isDone = founders.allSatisfy {
                manifest[$0].logID != before?[$0].logID && manifest[$0].founder.id == $1
            }
            completion(
                isDone ? .success(recovery) : .failure(Problem(.conflict, "Another change came first. Try again.")))
        }
    }

    /// Whether `id` is this node or has a link to it.
    private func isLinked(_ id: NodeID) -> Bool { id == partitions.own.id || keeper.linked.contains(id) }

    /// Whether the node is linked to this one, or other nodes see it.
    private func isThere(_ id: NodeID) -> Bool { isLinked(id) || cluster.view.snapshot[id]?.isPresent == true }
}

extension JobPartitionView {
    fileprivate var outage: JobOutage? {
        if case .blocked(let outage) = route { outage } else { nil }
    }
}
