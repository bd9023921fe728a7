import CacheEngine
import Cluster
import DequeModule
package import Host
package import Reactor
import Replication
import Settings
package import Web

/// Reads the cache for a backup, one partition at a time, at each primary. An entry that exists throughout the backup
/// is read exactly once.
package final class CacheBackup: BackupSource {
    private let node: NodeContext
    private var position: (partition: Int, hash: UInt32) = (0, 0)
    /// The keys of the structures (hashes, lists and so on) that the last step found too long to export in one piece.
    /// Each is read in parts, starting with the last key in this array.
    private var trees: [(partition: PartitionID, key: [UInt8])] = []
    private var treePosition = 0
    private var restartsLeft = 16
    /// Identifies the frozen copy of a long structure that the primary keeps while this backup reads it in parts. The
    /// backup picks a new ticket whenever it starts at the first part, so that a primary that returns after a failover
    /// cannot serve parts of an older copy.
    private var ticket: UInt64 = 0

    package init(_ node: NodeContext) { self.node = node }

    package func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        if let (partition, key) = trees.last { return readPart(of: key, in: partition, completion: completion) }
        guard position.partition < PartitionID.count else { return completion(.success(nil)) }
        let partition = PartitionID(rawValue: UInt16(position.partition))
        node.ask([WalkWork(partition: partition, task: .export(from: position.hash))]) { [self] result in
            guard case .success(let answers) = result else { return completion(result.map { _ in nil }) }
            let entries = answers[0].entries
            let next = answers[0].next
            trees = answers[0].rows.map { (partition, $0.key) }
            position = next.map { (position.partition, $0) } ?? (position.partition + 1, 0)
            if entries.isEmpty { self.next(completion: completion) } else { completion(.success(.cache(entries))) }
        }
    }

    /// Reads the next part of a long structure. After a failover the backup starts again at the first part. A restore
    /// that meets a first part again discards the parts before it.
    private func readPart(
        of key: [UInt8], in partition: PartitionID, completion: @escaping (Result<BackupBlock?, Problem>) -> Void
    ) {
        if treePosition == 0 { ticket = .random(in: 0 ... .max) }
        let work = WalkWork(partition: partition, task: .exportPart(key: key, ticket: ticket, from: treePosition))
        node.ask([work]) { [self] result in
            guard case .success(let answers) = result else { return completion(result.map { _ in nil }) }
            treePosition = answers[0].count
            if answers[0].isCut { restartsLeft -= 1 } else if treePosition == 0 { trees.removeLast() }
            guard restartsLeft >= 0 else { return completion(.failure(Problem(.unanswered(mayStand: false)))) }
            let entries = answers[0].entries
            if entries.isEmpty { next(completion: completion) } else { completion(.success(.cache(entries))) }
        }
    }
}

/// Stores the cache entries of a backup at their primaries.
package final class CacheRestore: RestoreSink {
    private let node: NodeContext
    /// Whether tagged entries are restored. Tag ids depend on the cluster's name, so under another name these entries
    /// could never be invalidated.
    private var keepsTagged = true
    private var seen = 0
    /// The key of the last entry seen, so that a structure in several parts counts as one entry. Its parts are
    /// adjacent, even if the backup had to start that structure over.
    private var lastKey: [UInt8]?
    private var stored = 0
    /// The number of entries in the backup that are exempt from eviction and have not been stored.
    private var keptSkipped = 0
    /// Entries for durable databases, from a backup in which those were in memory, by `MoveRank`. They are stored last,
    /// because the end of the restore replaces the logs in which those databases keep their data.
    private var deferred = MoveRank.allCases.map { _ in Deferred() }
    /// Whether the backup's database 0 was the cache, and this cluster's is durable.
    private var movesZero = false

    private typealias Shares = [PartitionID: [[UInt8]]]

    private struct Deferred {
        var blocks: Deque<(shares: Shares, bytes: Int)> = []
        var bytes = 0
    }

    /// An entry that expires within this time may do so on its way to the primary, so it does not count as lost.
    private static let travelTime = Interval.seconds(15)

    package init(_ node: NodeContext) { self.node = node }

    package func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        if case .header(let header) = block {
            keepsTagged = header.cluster == node.settings.cluster
            movesZero = !header.hasDurableZero && node.live.hasDurableDatabases
        }
        guard case .cache(let entries) = block else { return completion(nil) }

        var kept: Shares = [:]
        var others: Shares = [:]
        var later: [MoveRank: Shares] = [:]
        let shard = node.cache.shards[0]
        for entry in entries {
            let place = shard.locate(ofEntry: entry, at: (shard.loop.now + Self.travelTime).milliseconds)
            if place == nil || place?.key != lastKey {
                lastKey = place?.key
                seen += 1
                if place?.isKept == true { keptSkipped += 1 }
            }
            guard let place, keepsTagged || !place.hasTags else { continue }
            if place.database.hasOnePartition, !node.live.isSelectable(place.database), !place.isKept { continue }
            if let rank = rank(of: place), let partition = place.database.durable.partition {
                later[rank, default: [:]][partition, default: []].append(CacheShard.madeDurable(entry))
            } else if place.isKept {
                kept[place.partition, default: []].append(entry)
            } else {
                others[place.partition, default: []].append(entry)
            }
        }
        for (rank, shares) in later { putOff(shares, rank) }
        // A primary returns only one count per request. Never-evicted entries are counted separately, so they get
        // requests of their own.
        load(kept, areKept: true) { [self] problem in
            if let problem { completion(problem) } else { load(others, areKept: false, completion: completion) }
        }
    }

    /// Nil unless the entry belongs in a durable database.
    private func rank(of place: CacheShard.EntryPlace) -> MoveRank? {
        guard place.database.hasOnePartition else { return movesZero ? place.moveRank : nil }
        return node.live.isSelectable(place.database) ? nil : .kept
    }

    /// Holds no more than could be stored, and drops the last rank first.
    private func putOff(_ shares: Shares, _ rank: MoveRank) {
        let bytes = shares.values.joined().reduce(0) { $0 + $1.count }
        deferred[Int(rank.rawValue)].blocks.append((shares, bytes))
        deferred[Int(rank.rawValue)].bytes += bytes
        // The block that crosses the limit stays, because some of its entries may fit.
        while let last = deferred.lastIndex(where: { !$0.blocks.isEmpty }), let block = deferred[last].blocks.last,
            deferred.reduce(0, { $0 + $1.bytes }) - block.bytes > node.cache.account.limits.keptMax
        {
            deferred[last].blocks.removeLast()
            deferred[last].bytes -= block.bytes
        }
    }

    package func finish(completion: @escaping (Problem?) -> Void) {
        guard let first = deferred.firstIndex(where: { !$0.blocks.isEmpty }) else { return completion(nil) }
        load(deferred[first].blocks.removeFirst().shares, areKept: first == MoveRank.kept.rawValue) { [self] problem in
            if let problem { completion(problem) } else { finish(completion: completion) }
        }
    }

    private func load(_ shares: Shares, areKept: Bool, completion: @escaping (Problem?) -> Void) {
        node.ask(shares.map { WalkWork(partition: $0.key, task: .load($0.value)) }) { [self] result in
            switch result {
            case .success(let answers):
                let count = answers.reduce(0) { $0 + $1.count }
                stored += count
                if areKept { keptSkipped -= count }
                completion(nil)
            case .failure(let problem): completion(problem)
            }
        }
    }

    package func write(to json: inout JSONWriter) {
        json.member("cacheEntries", stored)
        json.member("cacheEntriesSkipped", seen - stored)
        json.member("keptEntriesSkipped", keptSkipped)
    }
}

extension NodeContext {
    /// Asks the primaries, and retries after a failure, because a primary may be changing. Call on the first loop.
    /// `completion` is never called synchronously.
    fileprivate func ask(
        _ works: [WalkWork], attempts: Int = 3, completion: @escaping (Result<[WalkAnswer], Problem>) -> Void
    ) {
        let first = loopSet.loops[0]
        let box = LoopBound(completion, on: first)
        first.run { [self] in
            do throws(WalkFault) {
                let answers = try await askPrimaries(works)
                box.value(.success(answers))
            } catch {
                guard attempts > 1 else { return box.value(.failure(Problem(error.ending))) }
                ask(works, attempts: attempts - 1, completion: box.value)
            }
        }
    }
}
