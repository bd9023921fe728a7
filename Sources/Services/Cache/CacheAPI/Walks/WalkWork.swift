package import CacheEngine
package import Cluster
package import Host
import Reactor
package import Replication

/// One partition's share of a query or change that covers all keys. The outcome is a `WalkAnswer`.
package struct WalkWork: CoordinatedWork {
    package enum Task: Sendable {
        /// Lists the entries that pass the filter, starting at the given hash.
        case listEntries(KeyFilter, from: UInt32, entriesMax: Int)
        /// Counts the database's entries.
        case count
        /// Picks a random key.
        case draw
        /// Removes the keys with this prefix, starting at the given hash.
        case remove(prefix: [UInt8], from: UInt32)
        /// Removes the entries of all databases (cache rule: tombstones; clearing a partition leaves a single
        /// tombstone).
        case clear
        /// Removes all entries of the database.
        case flush
        /// Exports the entries of all databases for a backup, starting at the given hash. For a long structure it
        /// returns only the key, as a row.
        case export(from: UInt32)
        /// Exports one part of a long structure for a backup. The answer's `count` is the position at which the next
        /// part starts, or zero after the last part.
        case exportPart(key: [UInt8], ticket: UInt64, from: Int)
        /// Stores entries from a backup. The answer's `count` says how many of their keys have a value afterwards.
        /// In databases 1 to 7, its rows name those that have none.
        case load([[UInt8]])
        /// Takes a step of a `DatabaseMove`, starting at the given hash.
        case move(MoveStep, from: UInt32)
    }

    package let partition: PartitionID
    package let task: Task
    package var database = DatabaseID.httpCache
    /// Whether only a primary that is sure to have the newest entries may answer
    /// (cache rules: takeover, old data).
    var needsWholeContents = false

    package init(partition: PartitionID, task: Task, database: DatabaseID = DatabaseID.httpCache) {
        self.partition = partition
        self.task = task
        self.database = database
    }

    /// This and the next two constants limit the entries, index slots and key bytes of one step, so that a step takes a
    /// few hundred microseconds.
    package static let entriesMax = 512
    static let visits = 4_096
    private static let bytesMax = 24 << 10
    static let exportBytes = 256 << 10
    /// The most bytes compared with a pattern in one step.
    private static let compareMax = 100_000
    /// The hard limit on an answer's size in bytes. An answer may exceed `bytesMax`, because keys with the same hash
    /// must stay together. Only crafted hash collisions get near this limit.
    private static let answerMax = 16 << 20

    package var isChange: Bool {
        switch task {
        case .listEntries, .count, .draw, .export, .exportPart: false
        case .remove, .clear, .flush, .load: true
        case .move(let step, _): if case .remove = step { true } else { false }
        }
    }

    /// Whether it belongs to a command such as FLUSHDB or SCAN, and not to a backup or a move.
    var isRedisCommand: Bool {
        switch task {
        case .listEntries, .count, .draw, .clear, .flush: true
        case .remove, .export, .exportPart, .load, .move: false
        }
    }

    package var byteCount: Int {
        switch task {
        case .listEntries(let filter, _, _): filter.byteCount
        case .remove(let prefix, _), .exportPart(let prefix, _, _): prefix.count
        case .load(let entries): entries.reduce(8) { $0 + 4 + $1.count }
        case .count, .draw, .clear, .flush, .export, .move: 8
        }
    }

    package func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool {
        guard case .exportPart(let key, _, _) = task else { return true }
        return isMet(key.span)
    }

    package func run(on shard: isolated CacheShard, _ node: NodeContext) -> [UInt8] {
        answer(of: shard).bytes
    }

    package func run(as number: ForwardNumber, in partition: PartitionID, by coordinator: Coordinator) {
        if coordinator.replicas.mayLackEntries(in: partition) {
            // The hidden entries may come back, so they would survive a deletion, also one that lists its keys first,
            // and be missing from a backup.
            switch task {
            case .remove, .export, .listEntries, .count, .draw: return coordinator.forwarder.refuse(number)
            case .clear, .flush, .exportPart, .load, .move:
                if needsWholeContents { return coordinator.forwarder.refuse(number) }
            }
        }
        if needsWholeContents, !coordinator.replicas.hasWholeContents(of: partition) {
            return coordinator.forwarder.postpone(number)
        }
        coordinator.forwarder.handleOutcome(number, coordinator.shard.assumeIsolated { answer(of: $0).bytes })
    }

    func answer(of shard: isolated CacheShard) -> WalkAnswer {
        switch task {
        case .listEntries(let filter, let hash, let entriesMax):
            guard shard.entries(of: database, in: partition) > 0 else { return WalkAnswer() }
            return Self.listEntries(
                partition, database, filter, from: hash, entriesMax: min(entriesMax, Self.entriesMax), on: shard)
        case .count: return WalkAnswer(count: shard.entries(of: database, in: partition))
        case .draw:
            var random = LoopRandom()
            let key = shard.randomKey(of: partition, in: database, using: &random)
            return WalkAnswer(rows: key.map { [WalkRow(key: $0, hash: 0, isDecided: true)] } ?? [])
        case .remove(let prefix, let hash):
            let limits = ScanLimits(entries: Self.entriesMax, visits: Self.visits)
            let part = shard.remove(prefix: prefix, of: partition, from: hash, limits: limits)
            return WalkAnswer(count: part.count, next: part.next)
        case .clear: return WalkAnswer(count: shard.clearInSlices(partition))
        case .flush: return WalkAnswer(count: shard.clearInSlices(partition, of: database))
        case .export(let hash): return export(from: hash, of: shard) { _ in true }
        case .move(let step, let hash): return answer(step, from: hash, of: shard)
        case .exportPart(let key, let ticket, let start):
            switch shard.export(key.span, ticket: ticket, from: start, bytesMax: Self.exportBytes) {
            case .part(let bytes, let next): return WalkAnswer(count: next ?? 0, entries: [bytes])
            case .absent: return WalkAnswer()
            case .lost: return WalkAnswer(isCut: true)
            }
        case .load(let entries): return load(entries, into: shard)
        }
    }

    private func load(_ entries: [[UInt8]], into shard: isolated CacheShard) -> WalkAnswer {
        var count = 0
        var absent: Set<[UInt8]> = []
        for entry in entries {
            let isStored = shard.load(entry, into: partition)
            if isStored { count += 1 }
            guard database.isDurable, database.shown.isOld, let key = CacheShard.key(ofEntry: entry) else { continue }
            if isStored { absent.remove(key) } else { absent.insert(key) }
        }
        return WalkAnswer(rows: absent.map { WalkRow(key: $0, hash: 0, isDecided: true) }, count: count)
    }

    func export(from hash: UInt32, of shard: isolated CacheShard, where isWanted: (borrowing CacheEntry) -> Bool)
        -> WalkAnswer
    {
        var entries: [[UInt8]] = []
        var rows: [WalkRow] = []
        var bytes = 0
        let limits = ScanLimits(entries: Self.entriesMax, visits: Self.visits)
        let next = shard.walk(partition, from: hash, limits: limits, allowStale: true) { entry, hash in
            guard isWanted(entry) else { return true }
            if entry.inParts == nil {
                entries.append(entry.encoded)
                bytes += entries[entries.count - 1].count
            } else {
                rows.append(WalkRow(key: [UInt8](span: entry.key), hash: hash, isDecided: true))
                bytes += entry.key.count
            }
            return bytes < Self.exportBytes
        }
        return WalkAnswer(rows: rows, next: next, entries: entries)
    }

    /// A step of `KeyspaceWalk.scan` in a durable database. Its cursor is that of a `ClusterWalk`, so it is valid at
    /// any node.
    package static func scan(
        _ shard: isolated CacheShard, _ database: DatabaseID, in partition: PartitionID, _ filter: KeyFilter,
        from cursor: ScanCursor, entriesMax: Int
    ) -> (findings: WalkFindings, next: ScanCursor?) {
        let answer = listEntries(partition, database, filter, from: cursor.hash, entriesMax: entriesMax, on: shard)
        let next = answer.next.map { ScanCursor(partition: Int(partition.rawValue), hash: $0) }
        return (WalkFindings(rows: answer.rows, shown: answer.count), next)
    }

    private static func listEntries(
        _ partition: PartitionID, _ database: DatabaseID, _ filter: KeyFilter, from hash: UInt32, entriesMax: Int,
        on shard: isolated CacheShard
    ) -> WalkAnswer {
        var answer = WalkAnswer()
        var work = compareMax
        var bytes = 0
        let limits = ScanLimits(entries: max(entriesMax, 1), visits: visits)
        answer.next = shard.walk(partition, from: hash, limits: limits) { entry, hash in
            answer.count += 1
            guard DatabaseID(of: entry.key) == database else { return true }
            if bytes < answerMax, let row = filter.row(of: entry, hash, work: &work) {
                bytes += row.key.count + WalkRow.overhead
                answer.rows.append(row)
            }
            return bytes < bytesMax && work > 0
        }
        answer.isCut = bytes >= answerMax
        return answer
    }
}

/// One partition's answer to a step of a walk.
package struct WalkAnswer: Equatable, Sendable {
    package var rows: [WalkRow] = []
    /// The number of entries examined, removed or present, depending on the task.
    var count = 0
    /// The hash to resume at, or nil at the end of the partition.
    var next: UInt32?
    /// The answer is incomplete: too many keys share one hash, or the copy that `exportPart` was reading is gone.
    var isCut = false
    /// The encoded entries that `export` or `exportPart` returns.
    var entries: [[UInt8]] = []
}
