import Cluster
import Reactor
import Replication

/// The events of a node's replicas that the invariants check, in order.
enum CacheNews: Sendable {
    /// A change is being executed; `over`: what it takes the place of.
    case executed(UInt64, deadline: WallTime, Version, over: Version?)
    /// So many nodes hold it, as their primary thinks.
    case held(UInt64, Version, copies: Int)
    case listsChanged(UInt64, [ListVersion], hearsMajority: Bool)
    /// A change of a list was answered without a second node, and no node was pulling a tree.
    case heldAlone(UInt64)
    /// The answer sent to a client.
    case answered(UInt64, CacheAnswer)
    case published(PartitionID, PartitionRecord)
    /// Requests are executed here from now on. `waited` is the time since this could first be asked of the others.
    case serves(PartitionID, waited: Interval)
    /// The primary hides entries that it cannot prove.
    case forgets(PartitionID)
    /// It has cleared them.
    case cleared(PartitionID, through: Version)
    /// It gives up a copy for want of memory.
    case surrendered
    case broken(BrokenInvariant)
}

/// How a request ends for its client.
enum CacheAnswer: Hashable, Sendable {
    case done(CacheOutcome, copies: Int, isPartial: Bool)
    /// It was certainly not done.
    case refused
    /// Nobody knows.
    case unknown
}
