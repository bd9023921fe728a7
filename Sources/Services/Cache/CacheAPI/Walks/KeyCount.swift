import CacheEngine
package import Cluster
package import Host
package import Reactor

/// The keys of one database in the partitions that some loops serve as primaries.
struct KeyCount: Sendable {
    var keys = 0
    var partitions: [PartitionID] = []

    /// Asks each loop of this node.
    static func of(_ database: DatabaseID, _ node: NodeContext) async -> [KeyCount] {
        await node.loopSet.gather { of(database, node.cache, on: $0) }
    }

    private static func of(_ database: DatabaseID, _ cache: CacheDirectory, on loop: EventLoop) -> KeyCount {
        let coordinator = LoopCache.of(loop).coordinator
        let served = PartitionID.all.filter {
            cache.loopIndex(of: $0) == loop.index && coordinator.mayRead($0, usesLease: false)
        }
        let keys = coordinator.shard.assumeIsolated { shard in
            served.reduce(0) { $0 + shard.entries(of: database, in: $1) }
        }
        return KeyCount(keys: keys, partitions: served)
    }

    /// The sum, or nil unless the counts cover every partition exactly once.
    static func total(of counts: [KeyCount]) -> Int? {
        let partitions = counts.flatMap(\.partitions)
        guard partitions.count == PartitionID.count, Set(partitions).count == PartitionID.count else { return nil }
        return counts.reduce(0) { $0 + $1.keys }
    }

    /// The question is the database's number, and the answer is `keys 8 | partition 2 …`.
    static func answerPeer(_ node: NodeContext, _ question: [UInt8]) async -> [UInt8] {
        guard let database = question.first.flatMap(DatabaseID.init(stored:)) else { return [] }
        let counts = await of(database, node)
        var writer = WireWriter()
        writer.append(UInt64(counts.reduce(0) { $0 + $1.keys }))
        for partition in counts.flatMap(\.partitions) { writer.append(partition.rawValue) }
        return writer.bytes
    }

    static func read(_ answer: [UInt8]) -> KeyCount? {
        var reader = WireReader(answer.span)
        guard let keys = try? reader.number(UInt64.self), keys < 1 << 48 else { return nil }
        var count = KeyCount(keys: Int(keys))
        while reader.remaining > 0 {
            guard let number = try? reader.number(UInt16.self), number < PartitionID.count else { return nil }
            count.partitions.append(PartitionID(rawValue: number))
        }
        return count
    }
}

extension NodeContext {
    /// The sum of `countEntries`. A calm cluster asks each loop once. Only while a primary changes does each partition
    /// get a request of its own.
    package func totalEntries(of database: DatabaseID, callerLoop: EventLoop) async throws(WalkError) -> Int {
        let parts = LoopParts.of(callerLoop)
        if !database.hasOnePartition, LoopCache.of(callerLoop).coordinator.needsForwarder(database),
            !parts.cluster.view.snapshot.members.contains(where: { $0.state == .suspect })
        {
            let others = await askMembers(.keyCount, [database.number], read: KeyCount.read).answers.map(\.answer)
            if let total = KeyCount.total(of: others + (await KeyCount.of(database, self))) { return total }
        }
        return try await countEntries(of: database, callerLoop: callerLoop).reduce(0, +)
    }
}
