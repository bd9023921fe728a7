package import Cluster
package import Reactor
package import Replication

/// The replicated cache partitions, as far as the life of a node depends on them: it is ready once they are filled, and
/// may leave once others have them. Used on the first loop, except for `holdings`.
package protocol ReplicatedPartitions: AnyObject, Sendable {
    /// The owners of each partition, or nil while they are unknown.
    var partitions: PartitionStates? { get }
    /// Rises whenever `partitions` may have changed.
    var revision: UInt64 { get }
    /// Whether another node can take over what this one has.
    var hasSuccessors: Bool { get }

    /// Called on `loop`. Returns nil if nothing is known of the cluster yet.
    func holdings(of loop: EventLoop) -> ReplicaHoldings?
    /// Called before the loops and the services see the snapshot.
    func adopt(_ snapshot: ClusterSnapshot)
    /// Starts or stops handing all partitions to other nodes.
    func setLeaving(_ isLeaving: Bool)
    /// Hands all partitions over, and keeps their copies unless the node was leaving already.
    func beginStopping()
    /// Whether the answer to a peer's write has yet to reach its link. Call it from a task of the first loop.
    func owesAnswers() async -> Bool
    func close()
}
