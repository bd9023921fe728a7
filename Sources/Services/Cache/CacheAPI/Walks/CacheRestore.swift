import CacheEngine
package import Cluster
import DequeModule
package import Host
package import Reactor
import Replication
import Settings
package import Web

/// Stores the cache entries of a backup at their primaries. Those of a database that has become durable since go there.
package final class CacheRestore: RestoreSink {
    private let node: NodeContext
    /// The databases of 1 to 7 that the operator has called caches.
    private let caches: CacheSet
    /// Whether tagged entries are restored. Tag ids depend on the cluster's name, so under another name these entries
    /// could never be invalidated.
    private var keepsTagged = true
    private var seen = 0
    /// The key of the last entry seen, so that a structure in several parts counts as one entry. Its parts are
    /// adjacent, even if the backup had to start that structure over.
    private var lastKey: [UInt8]?
    private var stored = 0
    /// The number of entries in the backup that are exempt from eviction and have not been stored.
    private var neverEvictedSkipped = 0
    /// Entries for durable databases, by `MoveRank`. They are stored last, because the end of the restore replaces the
    /// logs in which those databases keep their data.
    private var deferred = MoveRank.allCases.map { _ in Deferred() }
    /// The caches of the backup that are durable databases in this cluster.
    private var moving: Set<DatabaseID> = []
    /// By cache, the entries that it has taken because they did not fit in the durable database.
    private var diverted: [DatabaseID: Int] = [:]

    private struct Entry {
        let bytes: [UInt8]
        let place: CacheShard.EntryPlace

        /// Whether its cache takes it if the durable database has no room. A queue could be evicted there.
        var mayBeDiverted: Bool { place.database.isCache && !place.isNeverEvicted }
    }

    private struct Deferred {
        var blocks: Deque<(entries: [Entry], bytes: Int)> = []
        var bytes = 0
    }

    /// The entries of one request. A primary returns only one count, so entries that are counted apart get their own.
    private struct Share: Hashable {
        let partition: PartitionID
        let database: DatabaseID
        let isNeverEvicted: Bool
    }

    /// An entry that expires within this time may do so on its way to the primary, so it does not count as lost.
    private static let travelTime = Interval.seconds(15)

    package init(_ node: NodeContext, caches: CacheSet) {
        self.node = node
        self.caches = caches
    }

    package func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        if case .header(let header) = block { begin(header) }
        guard case .cache(let entries) = block else { return completion(nil) }

        var now: [Entry] = []
        var later: [MoveRank: [Entry]] = [:]
        let shard = node.cache.shards[0]
        for bytes in entries {
            var place = shard.locate(ofEntry: bytes, at: (shard.loop.now + Self.travelTime).milliseconds)
            if place?.moveRank == .kept, moving.contains(where: { $0 == place?.database }) {
                place?.isNeverEvicted = true
            }
            if place == nil || place?.key != lastKey {
                lastKey = place?.key
                seen += 1
                if place?.isNeverEvicted == true { neverEvictedSkipped += 1 }
            }
            guard let place, keepsTagged || !place.hasTags else { continue }
            if place.database.hasOnePartition, !place.database.isSelectable, !place.isNeverEvicted {
                continue
            }
            let entry = Entry(bytes: bytes, place: place)
            if let rank = rank(of: place) { later[rank, default: []].append(entry) } else { now.append(entry) }
        }
        let excess = later.flatMap { putOff($1, $0) }
        loadInPlace(now + excess.filter(\.mayBeDiverted), completion: completion)
    }

    private func begin(_ header: BackupHeader) {
        keepsTagged = header.cluster == node.settings.cluster
        if header.format == .cacheZero { moving.insert(.httpCache) }
        guard header.format != .allDurable, node.live.sevenStage == .moved else { return }
        moving.formUnion(DatabaseID.caches.filter { !caches.contains($0) })
    }

    /// Nil unless the entry belongs in a durable database.
    private func rank(of place: CacheShard.EntryPlace) -> MoveRank? {
        guard place.database.hasOnePartition else { return moving.contains(place.database) ? place.moveRank : nil }
        return place.database.isSelectable ? nil : .kept
    }

    /// Holds no more than could be stored. Returns the excess, which is taken from the last rank first.
    private func putOff(_ entries: [Entry], _ rank: MoveRank) -> [Entry] {
        let bytes = entries.reduce(0) { $0 + $1.bytes.count }
        deferred[Int(rank.rawValue)].blocks.append((entries, bytes))
        deferred[Int(rank.rawValue)].bytes += bytes
        var excess: [Entry] = []
        // The block that crosses the limit stays, because some of its entries may fit.
        while let last = deferred.lastIndex(where: { !$0.blocks.isEmpty }), let block = deferred[last].blocks.last,
            deferred.reduce(0, { $0 + $1.bytes }) - block.bytes > node.cache.account.limits.neverEvictedMax
        {
            deferred[last].blocks.removeLast()
            deferred[last].bytes -= block.bytes
            excess = block.entries + excess
        }
        return excess
    }

    package func finish(completion: @escaping (Problem?) -> Void) {
        guard let first = deferred.firstIndex(where: { !$0.blocks.isEmpty }) else { return completion(nil) }
        let entries = deferred[first].blocks.removeFirst().entries
        let shares = Dictionary(grouping: entries) { entry in
            let database = entry.place.database.durable
            return Share(
                partition: database.partition ?? entry.place.partition, database: database,
                isNeverEvicted: entry.place.isNeverEvicted)
        }
        load(shares.mapValues { $0.map { CacheShard.madeDurable($0.bytes) } }) { [self] result in
            guard case .success(let absent) = result else { return completion(result.problem) }
            // A long structure is absent until its last part, so the cache gets all parts of one that does not fit.
            let left = entries.filter {
                $0.mayBeDiverted && absent.contains($0.place.database.durable.key(for: $0.place.key.span))
            }
            loadInPlace(left) { [self] problem in
                if let problem { completion(problem) } else { finish(completion: completion) }
            }
        }
    }

    /// Stores entries under the keys that they have in the backup.
    private func loadInPlace(_ entries: [Entry], completion: @escaping (Problem?) -> Void) {
        let shares = Dictionary(grouping: entries) {
            Share(partition: $0.place.partition, database: $0.place.database, isNeverEvicted: $0.place.isNeverEvicted)
        }
        load(shares.mapValues { $0.map(\.bytes) }) { completion($0.problem) }
    }

    /// `completion` gets the keys of databases 1 to 7 that have no value afterwards.
    private func load(_ shares: [Share: [[UInt8]]], completion: @escaping (Result<Set<[UInt8]>, Problem>) -> Void) {
        // Never-evicted entries go first, so that they get the room.
        let sorted = shares.sorted { $0.key.isNeverEvicted && !$1.key.isNeverEvicted }
        let works = sorted.map { WalkWork(partition: $0.partition, task: .load($1), database: $0.database) }
        node.ask(works) { [self] result in
            for (share, answer) in zip(sorted.map(\.key), (try? result.get()) ?? []) {
                stored += answer.count
                if share.isNeverEvicted { neverEvictedSkipped -= answer.count }
                guard answer.count > 0, share.database.isCache, moving.contains(share.database) else { continue }
                diverted[share.database, default: 0] += answer.count
            }
            completion(result.map { Set($0.flatMap(\.rows).map(\.key)) })
        }
    }

    package func write(to json: inout JSONWriter) {
        json.member("cacheEntries", stored)
        json.member("cacheEntriesSkipped", seen - stored)
        json.member("keptEntriesSkipped", neverEvictedSkipped)
        guard !diverted.isEmpty else { return }
        json.array("diverted") { json in
            for (cache, count) in diverted.sorted(by: { $0.key.index < $1.key.index }) {
                json.object { json in
                    json.member("database", cache.oldNumber.index)
                    json.member("cache", cache.shown.index)
                    json.member("keys", count)
                }
            }
        }
    }
}

extension Result where Failure == Problem {
    fileprivate var problem: Problem? { if case .failure(let problem) = self { problem } else { nil } }
}
