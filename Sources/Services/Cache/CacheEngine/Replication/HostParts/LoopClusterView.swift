import Cluster
import Replication

/// This node's place in the cluster, as a loop last heard of it.
///
/// Invariant: the three answers are those of `view`. They are stored, because every request reads them.
struct LoopClusterView {
    /// Nil until the first one arrives.
    private(set) var view: ReplicationView?
    /// Whether the other nodes exclude this one, because it is not in their roster or its clock is too far off.
    private(set) var isOutside = false
    /// Whether this node is the only one in the roster, the list of the cluster's nodes.
    private(set) var isAlone = false
    private(set) var copiesWanted = 1

    /// Returns false if nothing has changed.
    mutating func adopt(_ new: ReplicationView) -> Bool {
        guard new != view else { return false }
        view = new
        isOutside = new.isRefused
        isAlone = new.isAlone
        copiesWanted = min(new.copies, new.order.nodes.count)
        return true
    }
}
