package import Cluster
package import Reactor

/// Identifies a write whose answer waits for copies. The layer above chooses the number.
package struct WriteToken: Hashable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}

/// How many copies beyond the primary a write asks for (cache rule: acknowledgements).
package enum AckDemand: Hashable, Sendable {
    /// One, if another node is alive. The write succeeds with fewer copies rather than fail.
    case usual
    /// At least this many. The write is refused if it does not have them by `deadline`.
    case copies(Int, deadline: MonotonicTime)
    /// One, by `deadline`, for a change of a structure (cache rule: second replica). Treated as `usual` if the roster
    /// has fewer than three nodes, or the partition is to have only one copy.
    case second(deadline: MonotonicTime)
}

package enum WriteRefusal: CaseIterable, Sendable {
    /// Too few replicas confirmed the write. It may still have taken effect.
    case notEnoughCopies
    /// Another node is primary: retry there with the same id. The write may still have taken effect.
    case primaryEpochLost
}

/// How this node should handle a request for the partition right now.
package enum ReplicaRoute: Hashable, Sendable {
    case execute
    case wait
    /// Send it to the first of these nodes that accepts it: the primary if there is a link to it, otherwise relays
    /// (cache rule: routing).
    case forward([NodeID])
    /// The number of writes that wait for copies has reached `ReplicationLimits.pendingMax`.
    case full
}

/// Work that a replica asks of its shell, to be done in the order given.
package enum ReplicaDirective: Hashable, Sendable {
    /// Short messages go over the control link, in order. Long ones go over the bulk link, where they do not delay the
    /// short ones.
    case send(ReplicationMessage, to: NodeID, over: LinkKind)
    /// Gossip the record to all members.
    indirect case publish(PartitionRecord)
    /// The result of `route` has changed, so waiting requests may be able to proceed.
    case routeChanged
    /// Answer the write. `copies` nodes hold it, including this one.
    case release(WriteToken, copies: Int)
    case refuse(WriteToken, WriteRefusal)
    /// Merge another node's timestamp into this node's hybrid clock (cache rule: clock skew).
    case merge(time: UInt64)
    /// This node has dropped all of its entries of the partition.
    case dropped
    /// The primary has cleared entries that it could not prove (cache rule: hidden entries).
    case cleared
}
