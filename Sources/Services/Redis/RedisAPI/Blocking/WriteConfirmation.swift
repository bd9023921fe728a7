import CacheAPI
import Host
import Reactor
import RedisCommands
import Replication

/// The state behind WAIT for one connection.
///
/// A write is normally answered only once a second node has it, so there is nothing to wait for. The exceptions are
/// writes that were answered with one copy, or not at all. Each loop notes when it last had one, from any client, and
/// WAIT vouches for a copy only if there was none since this connection's first write after its previous WAIT. It may
/// thus report too few replicas, but never too many.
struct WriteConfirmation {
    /// Nil if the client has not written since its previous WAIT.
    private var firstWriteAt: MonotonicTime?
    /// WAIT repeats this answer until the next write, so that asking again cannot confirm an unconfirmed write.
    private var lastAnswer = 1

    /// Loops read their clocks once a turn, so their times differ by up to about this much.
    private static let clockMargin = Interval.milliseconds(100)

    /// Writes of a single node do not pass the forwarder, and stay unconfirmed if other nodes join later.
    init(hasOthers: Bool) { firstWriteAt = hasOthers ? nil : .zero }

    mutating func noteWrite(now: MonotonicTime) { firstWriteAt = firstWriteAt ?? now }

    /// The number of other nodes that are known to have the writes.
    mutating func copies(lastUnconfirmedAt: MonotonicTime) -> Int {
        if let firstWriteAt { lastAnswer = lastUnconfirmedAt + Self.clockMargin < firstWriteAt ? 1 : 0 }
        firstWriteAt = nil
        return lastAnswer
    }

    /// `WAIT replicas timeout`
    static let wait: StepsHandler = { context, list in
        _ = try list.arguments.integer(1)
        _ = try list.arguments.timeout(milliseconds: 2)
        let executor = LoopRedis.of(context.loop).executor
        guard let client = context.client else { return .integer(0) }
        guard executor.hasOthers, executor.coordinator.replicas.copiesWanted > 1 else {
            client.confirmation = WriteConfirmation(hasOthers: false)
            return .integer(0)
        }

        let times = await context.node.loopSet.gather {
            LoopRedis.of($0).executor.coordinator.forwarder.lastUnconfirmedAt
        }
        return .integer(client.confirmation.copies(lastUnconfirmedAt: times.max() ?? .zero))
    }
}
