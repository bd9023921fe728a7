import CacheEngine
import Cluster
import DequeModule
import Host
import Reactor
import Settings

/// Moves the keys of a cache, which lies on all nodes, into the log of a durable database
/// (durable rules: first move, second move). Runs in a task of the first loop.
///
/// The log decides. A mover claims it as a primary would, so a second mover shuts the first out, and the seal is the
/// one moment at which the keys have moved. Until then nothing is removed, and a crash only starts the move over.
/// Writing the keys as ordinary commands would be simpler, but a late one could bring back a key that a client has
/// deleted since.
struct KeyMover {
    let node: NodeContext
    /// Called after each unanswered step. The step is tried again unless this throws.
    var handleFailure: (WalkError) async throws -> Void = { throw $0 }

    /// The log has not answered, or another node has claimed it.
    struct LogError: Error {}

    /// A cache, and those of its partitions that have keys.
    struct Source {
        let database: DatabaseID
        let partitions: [PartitionID]
    }

    /// The most partitions that are asked at once. Each answers with about 256 KiB, or one larger value.
    private static let partitionsMax = 32

    /// Asks each partition once for all sources, because most of them are empty.
    func findSources(of move: DatabaseMove) async throws -> [Source] {
        let answers = try await insist(PartitionID.all.map { ($0, .move(.keyCounts, from: 0)) }, in: move.sources[0])
        return move.sources.map { database in
            let filled = zip(PartitionID.all, answers).filter { $1.count & 1 << database.index != 0 }
            return Source(database: database, partitions: filled.map(\.0))
        }
    }

    /// The source's keys, and the memory that the movable ones would take in the durable database.
    func weigh(_ source: Source) async throws -> DurableSize {
        let counts = try await insist(source.partitions.map { ($0, .count) }, in: source.database)
        var size = DurableSize(keys: counts.reduce(0) { $0 + $1.count })
        try await walk(.weigh, in: source) { _, answer in size.bytes += answer.count }
        return size
    }

    /// Returns once the primaries have read every node's old keys of these databases.
    func gatherOldKeys(of databases: [DatabaseID]) async throws {
        _ = try await ask(databases.compactMap(\.volatileTwin?.partition).map { ($0, .count) }, in: .httpCache)
    }

    /// Returns once these durable databases are served, and so have their old keys in their logs.
    func load(_ databases: [DatabaseID]) async throws {
        _ = try await node.askPrimaries(databases.compactMap(\.partition).map { WalkWork(partition: $0, task: .count) })
    }

    /// Writes the plan as the log's first append, unless another mover has written its own. A load never sees it,
    /// because the first base begins after it.
    func begin(_ database: DatabaseID, _ log: any DurableLog, with plan: MovePlan) async throws {
        let claimed = try await call(.claim, of: database, log).state
        guard claimed.last == 0 else { return }
        var append = DurableAppend(epoch: claimed.epoch, number: 1)
        append.tail = plan.json
        _ = try await call(.append(append), of: database, log)
    }

    /// Throws once the log is sealed, which deletes the plan.
    func readPlan(in database: DatabaseID, _ log: any DurableLog) async throws -> MovePlan {
        let state = try await call(.figures, of: database, log).state
        guard state.sealed == 0 else { throw LogError() }
        let page = try await call(.page(epoch: state.epoch, lane: .tail, from: 1), of: database, log)
        guard let plan = page.chunks.first.flatMap({ MovePlan(json: $0.bytes) }) else { throw LogError() }
        return plan
    }

    /// Writes and seals the first base, and returns the number of its keys. Returns nil if the log has one already.
    func copy(_ source: Source, to log: any DurableLog, withKeys: Bool) async throws -> Int? {
        let target = source.database.durable
        // A claim would interrupt a primary, if this node has not heard yet that the move has ended.
        guard try await call(.figures, of: target, log).state.sealed == 0 else { return nil }
        let claimed = try await call(.claim, of: target, log).state
        guard claimed.sealed == 0 else { return nil }

        let version = await node.cache.shards[0].stamp()
        var base = MovedBase(after: claimed, seed: node.settings.placementSeed, version: version)
        func add(_ entries: [[UInt8]]) async throws {
            for entry in entries { base.add(entry) }
            while base.hasWholeChunk { _ = try await call(.append(base.takeAppend()), of: target, log) }
        }
        if withKeys {
            try await walk(.export, in: source) { partition, answer in
                base.count(keys: answer.entries.count + answer.rows.count, bytes: answer.count)
                try await add(answer.entries)
                for row in answer.rows { try await readParts(of: row.key, in: partition, visit: add) }
            }
        }
        _ = try await call(.append(base.takeAppend(isLast: true)), of: target, log)
        return base.size.keys
    }

    /// Call it only once the log is sealed. Newer entries stay, because a node that has not heard of the move's end may
    /// call this after clients have written them.
    func removeKeys(of source: Source, through time: WallTime) async throws {
        try await walk(.remove(through: time), in: source) { _, _ in }
    }

    func call(_ request: DurableLogRequest, of database: DatabaseID, _ log: any DurableLog) async throws
        -> DurableLogAnswer
    {
        let answer = await awaitCallback { log.call(database, request, on: node.loopSet.loops[0], completion: $0) }
            .answer
        guard let answer else { throw LogError() }
        return answer
    }

    /// After a failover this starts again at the first part, at which a load discards the parts before it.
    private func readParts(of key: [UInt8], in partition: PartitionID, visit: ([[UInt8]]) async throws -> Void)
        async throws
    {
        var position = 0
        var ticket: UInt64 = 0
        while true {
            if position == 0 { ticket = .random(in: 0 ... .max) }
            let task = WalkWork.Task.exportPart(key: key, ticket: ticket, from: position)
            guard let answer = try await ask([(partition, task)], in: DatabaseID(of: key.span))?.first else { continue }
            try await visit(answer.entries)
            position = answer.count
            if position == 0, !answer.isCut { return }
        }
    }

    private func walk(_ step: MoveStep, in source: Source, visit: (PartitionID, WalkAnswer) async throws -> Void)
        async throws
    {
        var open = Deque(source.partitions.map { (partition: $0, hash: UInt32(0)) })
        var width = Self.partitionsMax
        while !open.isEmpty {
            let asked = Array(open.prefix(width))
            guard
                let answers = try await ask(
                    asked.map { ($0.partition, .move(step, from: $0.hash)) }, in: source.database)
            else {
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

    private func insist(_ tasks: [(PartitionID, WalkWork.Task)], in source: DatabaseID) async throws -> [WalkAnswer] {
        while true {
            if let answers = try await ask(tasks, in: source) { return answers }
        }
    }

    /// Returns nil if the step should be tried again.
    private func ask(_ tasks: [(PartitionID, WalkWork.Task)], in source: DatabaseID) async throws -> [WalkAnswer]? {
        let works = tasks.map { partition, task in
            var work = WalkWork(partition: partition, task: task, database: source)
            work.needsWholeContents = true
            return work
        }
        do throws(WalkError) {
            return try await node.askPrimaries(works)
        } catch {
            try await handleFailure(error)
            return nil
        }
    }
}
