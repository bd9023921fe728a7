package import Cluster
package import Reactor
package import Replication
import Synchronization

/// Connects a loop's replicas to other nodes through the first loop, which owns the links. Called on the replicas'
/// loop.
package protocol ReplicaTransport: AnyObject, Sendable {
    /// Sends the frames from one turn of the loop, and publishes partition records to all members.
    func send(_ messages: [PeerMessage], publishing records: [RecordMessage.Told])

    /// Reports that a loop has stalled for the `count`th time. Its replicas stop serving until they get `.trusted` with
    /// the same number.
    func stalled(loop index: Int, count: UInt64)

    /// When the first loop last ran.
    var lastRun: LoopLastRun { get }
}

/// An input from the first loop to a loop's replicas. Inputs arrive in order.
package enum ReplicaInput: Sendable {
    case view(ReplicationView)
    /// Partition records that are newer than the ones this node had.
    case learnt([RecordMessage.Told])
    /// A frame's payload, and the byte ranges of those messages in it that concern this loop's partitions.
    case messages([UInt8], [Range<Int>], from: CopyID)
    /// The first loop stalled, so this node's view of its peers may be out of date.
    case stalled
    /// All peers have reported their state since the stall with this number, so the loop may serve again.
    case trusted(stall: UInt64)
}

/// The time when a loop last ran, readable from other loops.
package final class LoopLastRun: Sendable {
    private let last: Atomic<UInt64>

    package init(now: MonotonicTime) {
        last = Atomic(now.milliseconds)
    }

    package var time: MonotonicTime { MonotonicTime(milliseconds: last.load(ordering: .relaxed)) }

    package func noteRun(now: MonotonicTime) { last.store(now.milliseconds, ordering: .relaxed) }
}
