import CacheEngine
package import Cluster
package import Host
package import Reactor

/// Removes entries across the cluster. Each primary sweeps its partitions independently, so the removal is not atomic.
package enum PartitionSweep: Sendable {
    /// The keys of the HTTP cache that have this prefix.
    case prefix([UInt8])
    case database(DatabaseID)
    /// The keys of every database that is not durable.
    case cache

    /// Roughly how many entries one step examines or removes, summed over all the partitions that it asks.
    private static let stepEntries = 4_096

    /// Runs the sweep. Call from a task on the loop `callerLoop`. If it throws, the entries not yet removed stay in
    /// place.
    package func run(_ node: NodeContext, callerLoop: EventLoop) async throws(WalkError) {
        let database = if case .database(let database) = self { database } else { DatabaseID.httpCache }
        var plan = WalkPlan(in: database, isOrdered: false, entries: node.entriesAbout(asSeenFrom: callerLoop))
        while plan.position != nil {
            let works = plan.step(wanted: Self.stepEntries).map { cursor in
                WalkWork(
                    partition: PartitionID(rawValue: UInt16(cursor.partition)), task: task(from: cursor.hash),
                    database: database)
            }
            _ = plan.consumeAnswers(try await node.askPrimaries(works), wanted: .max)
        }
    }

    private func task(from hash: UInt32) -> WalkWork.Task {
        switch self {
        case .prefix(let prefix): .remove(prefix: prefix, from: hash)
        case .database: .flush
        case .cache: .clear
        }
    }
}
