import CacheAPI
import CacheEngine
import Cluster
import Reactor

/// RANDOMKEY: draws a loop of this node, or a partition if there are other nodes, each as likely as it has entries, and
/// there an entry (`CacheTable.sample`). How many the partitions have is asked once a second at most.
///
/// If most entries have expired and are not removed yet, a draw may find none; then the first key in the order of a
/// walk is the answer, so that there is none only if there is no key.
struct RandomKey {
    private let context: CommandContext
    private let isForwarded: Bool

    init(_ context: CommandContext) {
        self.context = context
        isForwarded = context.coordinator.needsForwarder(context.database)
    }

    func find() async throws(WalkFault) -> [UInt8]? {
        let loop = context.loop
        let database = context.database
        let askedAt = context.loop.now
        if isForwarded, let sizes = LoopRedis.of(loop).partitionSizes[database], sizes.isRecent(at: askedAt),
            let key = try await draw(sizes.counts)
        {
            return key
        }
        let counts = try await context.node.countEntries(of: database, home: loop)
        if isForwarded {
            LoopRedis.of(loop).partitionSizes[database] = PartitionSizes(counts: counts, askedAt: askedAt)
        }
        guard counts.contains(where: { $0 > 0 }) else { return nil }
        if let key = try await draw(counts) { return key }
        var walk = context.node.walk(home: loop, in: database)
        while walk.position != nil {
            if let row = try await walk.step(KeyFilter(), WalkLimits(rows: 1)).rows.first { return row.key }
        }
        return nil
    }

    private func draw(_ counts: [Int]) async throws(WalkFault) -> [UInt8]? {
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

/// How many entries each partition of the cluster had when all were asked: a thousand questions.
struct PartitionSizes {
    let counts: [Int]
    /// Milliseconds since 1970.
    let askedAt: UInt64

    private static let ageMax: UInt64 = 1_000

    func isRecent(at now: UInt64) -> Bool { (askedAt..<askedAt + Self.ageMax).contains(now) }
}
