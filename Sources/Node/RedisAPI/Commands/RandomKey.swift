import CacheAPI
import CacheEngine
import Cluster
import Reactor

/// RANDOMKEY: draws a loop of this node, or a partition if there are other nodes, each as likely as it has entries, and
/// there an entry (`CacheTable.sample`). How many the partitions have is asked once a second at most.
///
/// If most entries have expired and are not removed yet, a draw may find none; then the first key in the order of a
/// walk is the answer, so that there is none only if there is no key. Used on the home loop.
final class RandomKey: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    private var oneLoop = OneLoop()
    private let context: CommandContext
    private let isForwarded: Bool
    /// What was drawn by may have changed.
    private var isByRecentSizes = false
    private let completion: @Sendable (Result<[UInt8]?, WalkFault>) -> Void

    init(_ context: CommandContext, completion: @escaping @Sendable (Result<[UInt8]?, WalkFault>) -> Void) {
        self.context = context
        isForwarded = context.node.isForwarded(context.database, home: context.loop)
        self.completion = completion
    }

    /// Calls the completion at home, now or later, once.
    func run() {
        if isForwarded, let sizes = LoopRedis.of(context.loop).partitionSizes[context.database],
            sizes.isRecent(at: context.loop.now)
        {
            isByRecentSizes = true
            return draw(sizes.counts)
        }
        count()
    }

    private func count() {
        oneLoop.assertSame()
        isByRecentSizes = false
        let (loop, askedAt) = (context.loop, context.loop.now)
        context.node.countEntries(of: context.database, home: loop) { [self] result in
            switch result {
            case .success(let counts):
                if isForwarded {
                    LoopRedis.of(loop).partitionSizes[context.database] = PartitionSizes(
                        counts: counts, askedAt: askedAt)
                }
                draw(counts)
            case .failure(let fault): completion(.failure(fault))
            }
        }
    }

    private func draw(_ counts: [Int]) {
        let total = counts.reduce(0, +)
        guard total > 0 else { return isByRecentSizes ? count() : completion(.success(nil)) }
        var random = SystemRandom()
        var rest = Int.random(in: 0..<total, using: &random)
        var part = 0
        while rest >= counts[part] {
            rest -= counts[part]
            part += 1
        }
        guard isForwarded else { return draw(loop: part) }
        draw(partition: context.database.partition ?? PartitionID(rawValue: UInt16(part)))
    }

    private func draw(partition: PartitionID) {
        let work = WalkWork(partition: partition, task: .draw, database: context.database)
        PartitionQuestions.ask([work], context.node, home: context.loop) { [self] result in
            take(result.map { $0[0].rows.first?.key })
        }
    }

    private func draw(loop: Int) {
        let (shard, home) = (context.node.cache.shards[loop], context.loop)
        shard.loop.executeHereOrThere { [self] in
            var random = LoopRandom()
            let key = shard.assumeIsolated { $0.randomKey(in: context.database, using: &random) }
            home.executeHereOrThere { [self] in take(.success(key)) }
        }
    }

    private func take(_ result: Result<[UInt8]?, WalkFault>) {
        oneLoop.assertSame()
        guard case .success(nil) = result else { return completion(result) }
        guard !isByRecentSizes else { return count() }
        takeFirst(context.node.walk(home: context.loop, in: context.database, isOrdered: false))
    }

    private func takeFirst(_ walk: any EntryWalk) {
        guard walk.position != nil else { return completion(.success(nil)) }
        walk.step(KeyFilter(), WalkLimits(rows: 1)) { [self] result in
            switch result {
            case .success(let findings):
                if let row = findings.rows.first { completion(.success(row.key)) } else { takeFirst(walk) }
            case .failure(let fault): completion(.failure(fault))
            }
        }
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
