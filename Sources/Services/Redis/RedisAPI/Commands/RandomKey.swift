import CacheAPI
import CacheEngine
import Cluster
import Reactor

/// RANDOMKEY: picks a loop, or a partition if there are other nodes, weighted by entry count, and samples an entry
/// there (`CacheTable.sample`). The partitions' counts are cached for a second.
///
/// Sampling may fail if most entries have expired but are not removed yet. The answer is then the first key of a walk,
/// so it is null only if there are no keys.
struct RandomKey {
    private let context: CommandContext
    private let isForwarded: Bool

    init(_ context: CommandContext) {
        self.context = context
        isForwarded = context.coordinator.needsForwarder(context.database)
    }

    func find() async throws(WalkError) -> [UInt8]? {
        let loop = context.loop
        let database = context.database
        let askedAt = context.loop.now.milliseconds
        if isForwarded, let sizes = LoopRedis.of(loop).partitionSizes[database], sizes.isRecent(at: askedAt),
            let key = try await drawKey(sizes.counts)
        {
            return key
        }

        let counts = try await context.node.countEntries(of: database, callerLoop: loop)
        if isForwarded {
            LoopRedis.of(loop).partitionSizes[database] = PartitionSizes(counts: counts, askedAt: askedAt)
        }
        guard counts.contains(where: { $0 > 0 }) else { return nil }
        if let key = try await drawKey(counts) { return key }
        var walk = context.node.walk(callerLoop: loop, in: database)
        while walk.position != nil {
            if let row = try await walk.step(KeyFilter(), WalkLimits(rows: 1)).rows.first { return row.key }
        }
        return nil
    }

    private func drawKey(_ counts: [Int]) async throws(WalkError) -> [UInt8]? {
        var random = LoopRandom()
        guard var rest = (0..<counts.reduce(0, +)).randomElement(using: &random) else { return nil }
        var part = 0
        while rest >= counts[part] {
            rest -= counts[part]
            part += 1
        }

        let node = context.node
        let database = context.database
        guard isForwarded else { return await node.cache.shards[part].randomKey(in: database, using: &random) }
        let partition = database.partition ?? PartitionID(rawValue: UInt16(part))
        let work = WalkWork(partition: partition, task: .draw, database: database)
        return try await node.askPrimaries([work])[0].rows.first?.key
    }
}

/// The entry count of each partition in the cluster. It is cached, because collecting it takes a thousand requests.
struct PartitionSizes {
    let counts: [Int]
    /// Milliseconds since 1970.
    let askedAt: UInt64

    private static let ageMax: UInt64 = 1_000

    func isRecent(at now: UInt64) -> Bool { (askedAt..<askedAt + Self.ageMax).contains(now) }
}
