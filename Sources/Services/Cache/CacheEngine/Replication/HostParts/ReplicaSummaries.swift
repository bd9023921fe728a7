import Replication

/// The result of each replica's last reconciliation, for one loop. Requests read these, because asking a replica costs
/// more.
///
/// Invariant: `soloCount` is the number of summaries with `isSolo`.
struct ReplicaSummaries {
    struct Summary {
        var isServing = false
        var leavesTombstones = true
        /// Whether this node has a complete copy of the partition but does not serve it as the primary.
        var isFollowing = false
        var isSolo = false
        var mayLackEntries = false
        var hasWholeContents = false
        var cacheGrant = CacheGrant()
        var isOrphan = false
        var steadyRoute: ReplicaRoute?
        var compared = PartitionReplica.Compared()
        /// The index in `readLeases` of the node that grants this copy's read lease (`PartitionReplica.leaseGiver`).
        var leaseGiver: Int?
    }

    private var all: [Summary]
    private var soloCount = 0

    init(count: Int) { all = Array(repeating: Summary(), count: count) }

    var indices: Range<Int> { all.indices }

    /// Whether this node serves every partition of the loop without any peer.
    var areAllSolo: Bool { soloCount == all.count }

    subscript(localPartition: Int) -> Summary { @inline(__always) _read { yield all[localPartition] } }

    /// Returns the summary before.
    mutating func noteReconcile(_ new: Summary, at localPartition: Int) -> Summary {
        let old = all[localPartition]
        all[localPartition] = new
        soloCount += (new.isSolo ? 1 : 0) - (old.isSolo ? 1 : 0)
        return old
    }
}
