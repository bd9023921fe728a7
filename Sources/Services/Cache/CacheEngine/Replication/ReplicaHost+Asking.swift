package import Cluster
import Reactor
package import Replication

/// What is asked of replicas.
extension ReplicaHost {
    /// A replica is asked where it is: reading it out of the array would copy it, with a reference for each of its
    /// tables.
    func ask<Answer>(_ place: Int, _ question: (borrowing PartitionReplica) -> Answer) -> Answer {
        Self.ask(&replicas[place], question)
    }

    private static func ask<Answer>(
        _ replica: inout PartitionReplica, _ question: (borrowing PartitionReplica) -> Answer
    ) -> Answer { question(replica) }

    /// What may be done with a request, here and now. `hops`: nodes that have forwarded it.
    package func route(_ partition: PartitionID, isRead: Bool, hops: Int = 0) -> ReplicaRoute {
        guard !partition.isDurable else { return groups[partition]?.route(hops: hops) ?? .wait }
        lookForStallAfterInput()
        let place = place(of: partition)
        if isRead, reviews[place].isServing { return .execute }
        if hops == 0, let route = reviews[place].steadyRoute { return route }
        guard !replicas.isEmpty else { return .wait }
        return ask(place) { $0.route(isRead: isRead, hops: hops) }
    }

    /// What is known of a request that may have been done before.
    ///
    /// - Parameter issuedAt: when it was first taken, milliseconds since 1970 by the clock of the node that took it.
    package func answer(to id: WriteID, issuedAt: UInt64, _ partition: PartitionID) -> RecentWrites.Answer {
        guard !partition.isDurable else { return group(partition).answer(to: id, issuedAt: issuedAt) }
        guard !replicas.isEmpty else { return .unknown }
        return ask(place(of: partition)) { $0.answer(to: id, issuedAt: issuedAt) }
    }

    /// Whether this node has all of the partition: its primary, or a complete copy.
    package func holds(_ partition: PartitionID) -> Bool {
        !replicas.isEmpty && !partition.isDurable && ask(place(of: partition)) { $0.isWhole }
    }

    /// Whether this node is one of those that should hold the partition now.
    func isOwner(of partition: PartitionID) -> Bool { !replicas.isEmpty && ask(place(of: partition)) { $0.isOwner } }

    /// See `PartitionReplica.mayHaveRival`.
    func mayHaveRival(in partition: PartitionID) -> Bool {
        let now = loop.monotonicNow
        return !replicas.isEmpty && ask(place(of: partition)) { $0.mayHaveRival(at: now) }
    }

    /// The most that a write can ask for beyond the primary: other nodes that live.
    package func copiesMax(_ partition: PartitionID) -> Int {
        replicas.isEmpty ? 0 : ask(place(of: partition.home)) { $0.copiesMax }
    }

    /// Whether the reign has not asked everybody who may hold something newer.
    package func isPartial(_ partition: PartitionID) -> Bool {
        !replicas.isEmpty && !partition.isDurable && ask(place(of: partition)) { $0.record?.isPartial ?? false }
    }

    /// The record that is in force here; nil: none is known.
    package func record(of partition: PartitionID) -> PartitionRecord? {
        replicas.isEmpty ? nil : ask(place(of: partition)) { $0.record }
    }

    /// What has to be kept with the contents of a partition; nil: it holds nothing that was here at the start.
    package func standing(of partition: PartitionID) -> ReplicaStanding? {
        replicas.isEmpty ? standings[partition] : ask(place(of: partition)) { $0.standing }
    }
}
