package import Cluster
package import Reactor
package import Replication

/// Queries about the replicas.
extension ReplicaHost {
    /// See `LoopClusterView`.
    package var isOutside: Bool { clusterView.isOutside }
    package var isAlone: Bool { clusterView.isAlone }
    package var copiesWanted: Int { clusterView.copiesWanted }

    /// Queries the replica at `localPartition` without copying it. Reading it out of the array would copy it and retain
    /// each of its tables.
    func withReplica<Answer>(_ localPartition: Int, _ question: (borrowing PartitionReplica) -> Answer) -> Answer {
        Self.withReplica(&replicas[localPartition], question)
    }

    private static func withReplica<Answer>(
        _ replica: inout PartitionReplica, _ question: (borrowing PartitionReplica) -> Answer
    ) -> Answer { question(replica) }

    /// Decides how to handle a request now. `hops` is the number of nodes that have forwarded it.
    package func route(_ partition: PartitionID, isRead: Bool, hops: Int = 0) -> ReplicaRoute {
        guard !partition.isDurable else { return durableHosts[partition]?.route(hops: hops) ?? .wait }
        checkStallAfterInput()
        let localPartition = localPartition(of: partition)
        if isRead, summaries[localPartition].isServing { return .execute }
        if hops == 0, let route = summaries[localPartition].steadyRoute { return route }
        guard !replicas.isEmpty else { return .wait }
        return withReplica(localPartition) { $0.route(isRead: isRead, hops: hops) }
    }

    /// Looks up the outcome of a request that may have run before.
    ///
    /// - Parameter issuedAt: when the request first reached a node, on that node's clock.
    package func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer {
        guard !partition.isDurable else { return durableHost(of: partition).answer(to: id, issuedAt: issuedAt) }
        guard !replicas.isEmpty else { return .unknown }
        return withReplica(localPartition(of: partition)) { $0.answer(to: id, issuedAt: issuedAt) }
    }

    package func isUnknown(_ id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> Bool {
        guard !partition.isDurable else { return durableHost(of: partition).isUnknown(id, issuedAt: issuedAt) }
        return replicas.isEmpty || withReplica(localPartition(of: partition)) { $0.isUnknown(id, issuedAt: issuedAt) }
    }

    /// Whether this node has all of the partition's data, either as its primary or as a complete copy.
    package func holds(_ partition: PartitionID) -> Bool {
        !replicas.isEmpty && !partition.isDurable && withReplica(localPartition(of: partition)) { $0.isWhole }
    }

    /// Whether the current placement assigns a copy of the partition to this node.
    func isOwner(of partition: PartitionID) -> Bool {
        !replicas.isEmpty && withReplica(localPartition(of: partition)) { $0.isOwner }
    }

    /// Whether another node may have taken over as the partition's primary without this node having heard of it. See
    /// `PartitionReplica.mayHaveRival`.
    func mayHaveRival(in partition: PartitionID) -> Bool {
        let now = loop.monotonicNow
        return !replicas.isEmpty && withReplica(localPartition(of: partition)) { $0.mayHaveRival(at: now) }
    }

    /// The most copies beyond the primary that a write can ask for: the number of other live nodes.
    package func copiesMax(_ partition: PartitionID) -> Int {
        replicas.isEmpty ? 0 : withReplica(localPartition(of: partition.home)) { $0.copiesMax }
    }

    /// Whether the partition's primary has yet to ask a node that may hold newer data.
    package func isPartial(_ partition: PartitionID) -> Bool {
        !replicas.isEmpty && !partition.isDurable
            && withReplica(localPartition(of: partition)) { $0.record?.isPartial ?? false }
    }

    /// The partition's record as this node knows it, which names the primary and the complete copies. Nil if none is
    /// known.
    package func record(of partition: PartitionID) -> PartitionRecord? {
        replicas.isEmpty ? nil : withReplica(localPartition(of: partition)) { $0.record }
    }

    /// The replica state to save in a snapshot with a partition's contents, if any. Until the first view of the cluster
    /// arrives, this is the state that was loaded at startup.
    package func savedState(of partition: PartitionID) -> SavedReplicaState? {
        replicas.isEmpty ? savedStates[partition] : withReplica(localPartition(of: partition)) { $0.savedState }
    }
}
