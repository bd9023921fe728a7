import CacheEngine
import Cluster
import DequeModule
import Host
import Reactor
import Settings

/// Moves Redis' keys from the HTTP cache, which lies on all nodes, into the log of database 0 (Durable rule 12). Runs
/// in a task of the first loop.
///
/// The log decides. A mover claims it as a primary would, so a second mover shuts the first out, and the seal is the
/// one moment at which the keys have moved. Until then nothing is removed, and a crash only starts the move over.
/// Writing the keys as ordinary commands would be simpler, but a late one could bring back a key that a client has
/// deleted since.
struct DatabaseZeroMove {
    let node: NodeContext
    /// Called after each unanswered step. The step is tried again unless this throws.
    var handleFailure: (WalkFault) async throws -> Void = { throw $0 }

    /// The log has not answered, or another node has claimed it.
    struct LogFault: Error {}

    /// The most partitions that are asked at once. Each answers with about 256 KiB, or one larger value.
    private static let partitionsMax = 32

    /// The memory that the movable keys would take in database 0.
    func weigh() async throws -> Int {
        var bytes = 0
        try await walk(.weigh) { _, answer in bytes += answer.count }
        return bytes
    }

    /// Returns once the primaries have read every node's old keys of these databases.
    func gatherOldKeys(of databases: [DatabaseID]) async throws {
        _ = try await ask(databases.compactMap(\.volatileTwin?.partition).map { ($0, .count) })
    }

    /// Returns once these durable databases are served, and so have their old keys in their logs.
    func load(_ databases: [DatabaseID]) async throws {
        _ = try await node.askPrimaries(databases.compactMap(\.partition).map { WalkWork(partition: $0, task: .count) })
    }

    /// Writes and seals the first base, unless the log has one.
    func copy(to log: any DurableLog) async throws {
        let claimed = try await call(.claim, log)
        guard claimed.sealed == 0 else { return }
        let version = await node.cache.shards[0].stamp()
        var base = MovedBase(after: claimed, seed: node.settings.placementSeed, version: version)
        // This empty append tells any later mover that all nodes have closed.
        _ = try await call(.append(base.takeAppend()), log)

        for rank in MoveRank.allCases {
            try await walk(.export(rank)) { partition, answer in
                base.count(keys: answer.entries.count + answer.rows.count, bytes: answer.count)
                try await add(answer.entries, to: &base, log)
                for row in answer.rows { try await copyParts(of: row.key, in: partition, to: &base, log) }
            }
        }
        _ = try await call(.append(base.takeAppend(isLast: true)), log)
    }

    /// Call it only once the log is sealed.
    func removeOldKeys(before time: WallTime) async throws { try await walk(.remove(before: time)) { _, _ in } }

    func call(_ request: DurableLogRequest, _ log: any DurableLog) async throws -> DurableLogState {
        let answer = await awaitCallback { log.call(.durableZero, request, on: node.loopSet.loops[0], completion: $0) }
        guard let answer else { throw LogFault() }
        return answer.state
    }

    private func add(_ entries: [[UInt8]], to base: inout MovedBase, _ log: any DurableLog) async throws {
        for entry in entries { base.add(entry) }
        while base.hasWholeChunk { _ = try await call(.append(base.takeAppend()), log) }
    }

    /// After a failover this starts again at the first part, at which a load discards the parts before it.
    private func copyParts(of key: [UInt8], in partition: PartitionID, to base: inout MovedBase, _ log: any DurableLog)
        async throws
    {
        var position = 0
        var ticket: UInt64 = 0
        while true {
            if position == 0 { ticket = .random(in: 0 ... .max) }
            guard
                let answer = try await ask([(partition, .exportPart(key: key, ticket: ticket, from: position))])?.first
            else { continue }
            try await add(answer.entries, to: &base, log)
            position = answer.count
            if position == 0, !answer.isCut { return }
        }
    }

    private func walk(_ step: MoveStep, visit: (PartitionID, WalkAnswer) async throws -> Void) async throws {
        var open = Deque(PartitionID.all.map { (partition: $0, hash: UInt32(0)) })
        var width = Self.partitionsMax
        while !open.isEmpty {
            let asked = Array(open.prefix(width))
            guard let answers = try await ask(asked.map { ($0.partition, .move(step, from: $0.hash)) }) else {
                // Large values on a slow link may not arrive in time together.
                width = max(1, width / 2)
                continue
            }
            width = min(Self.partitionsMax, width + 1)
            open.removeFirst(asked.count)
            for (place, answer) in zip(asked, answers) {
                if let next = answer.next { open.prepend((place.partition, next)) }
                try await visit(place.partition, answer)
            }
        }
    }

    /// Returns nil if the step should be tried again.
    private func ask(_ tasks: [(PartitionID, WalkWork.Task)]) async throws -> [WalkAnswer]? {
        let works = tasks.map { partition, task in
            var work = WalkWork(partition: partition, task: task)
            work.needsWholeReign = true
            return work
        }
        do throws(WalkFault) {
            return try await node.askPrimaries(works)
        } catch {
            try await handleFailure(error)
            return nil
        }
    }
}
