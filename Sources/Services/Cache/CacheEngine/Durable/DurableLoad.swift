import Cluster
import Reactor
import Replication
import Structures

/// Rebuilds a durable database from its log. It replays the *base*, a copy of all keys, and then the *tail*, the
/// changes made since (durable rule: loading). A standby, which is a node that may take over as primary, keeps reading
/// new pages to stay up to date (durable rule: standbys).
package struct DurableLoad {
    package enum Failure: Error {
        /// The table has run out of address space.
        case tooLarge
        case unreadable
        /// Reading cannot continue, because the log was replaced or was compacted past the read position.
        case outdated
    }

    /// The log's state as of the last page that was read.
    private var state: DurableLogState
    private let localPartition: Int
    private var lane = DurableLane.base
    /// The number of the next chunk that is needed.
    private var from: UInt64
    /// Identifies the last chunk read from the current part of the log (base or tail).
    private var anchor: Anchor?
    /// Whether the next page must be checked to make sure that the log has not been replaced.
    private var isUnchecked = false
    private var reader = DurableRecordReader()
    /// The rest of a record, from a flush on that has yet to drop all keys. Empty at other times.
    private var unreplayed: ArraySlice<ReplicaEntry> = []
    /// The long structure that is being assembled from its parts in the log's base.
    private var tree = TreeEntry()
    /// Key hashes are seeded with the cluster's name. If the log was written under another name, this maps the hashes
    /// in the log to the current hashes.
    private var rehashed: [UInt64: UInt64] = [:]
    /// The bytes that loading from scratch would read. After a compaction of the log, these are only estimates.
    private(set) var bytes = (base: 0, tail: 0)
    /// Whether the last page that was read reached the end of the log.
    private(set) var isDone = false
    /// Whether `isDone` has ever been true.
    private(set) var hasCaughtUp = false

    private struct Anchor: Equatable {
        let number: UInt64
        let epoch: UInt64
        let hash: UInt64

        init(_ chunk: DurableChunk) {
            let bytes = chunk.bytes
            number = chunk.number
            epoch = chunk.epoch
            hash = XXH3.hash(bytes.span, seed: 0)
        }
    }

    init(_ state: DurableLogState, at localPartition: Int) {
        self.state = state
        self.localPartition = localPartition
        from = state.start
    }

    /// A flush needs no page. Its calls only let the loop turn between two slices.
    var request: DurableLogRequest { unreplayed.isEmpty ? .page(epoch: state.epoch, lane: lane, from: from) : .figures }

    /// Whether the log was written under another cluster name, and so with other key hashes. A removal record
    /// identifies its key only by hash, so the log must be rewritten before any record is added.
    var hasForeignHashes: Bool { !rehashed.isEmpty }

    /// Continues reading under the log's current epoch, which changes whenever a primary claims the log. A restore or a
    /// recovery may have replaced the log since the last epoch, so the last chunk is read again and compared. If a
    /// compaction has removed that chunk, the base is compared instead.
    mutating func resume(in epoch: UInt64) {
        guard epoch != state.epoch else { return }
        if let number = anchor?.number, number < state.start { anchor = nil }
        state.epoch = epoch
        from = anchor?.number ?? state.start
        isUnchecked = true
        isDone = false
    }

    /// Replays a page that the log returned for `request`. If this throws, the caller must drop the loaded keys.
    ///
    /// - Parameter keysMax: how many keys a flush drops in one call. The rest of the page is then read again.
    mutating func replayPage(
        _ page: DurableLogAnswer, into table: inout CacheTable, keysMax: Int, now: UInt64,
        remember: (CachedReply) -> Void
    ) throws(Failure) {
        guard unreplayed.isEmpty else { return try replayRecords(into: &table, keysMax, now: now, remember) }
        let isFirst = bytes.base == 0
        for chunk in try newChunks(of: page) {
            reader.add(chunk)
            try replayRecords(into: &table, keysMax, now: now, remember)
            if lane == .base { bytes.base += chunk.bytes.count } else { bytes.tail += chunk.bytes.count }
            guard !unreplayed.isEmpty else { continue }
            anchor = Anchor(chunk)
            from = chunk.number + 1
            isDone = false
            return
        }
        if isFirst, lane == .base { table.reserve(keys: state.size.keys, at: localPartition) }
        if let last = page.chunks.last {
            anchor = Anchor(last)
            from = last.number + 1
        }
        let end = lane == .base ? state.sealed : state.last
        if page.chunks.isEmpty { from = max(from, end + 1) }
        isDone = lane == .tail && from > end
        hasCaughtUp = hasCaughtUp || isDone
        if lane == .base, from > end {
            lane = .tail
            from = state.start
            anchor = nil
            reader = DurableRecordReader()
        }
    }

    /// Replays all whole records that `reader` has, unless it stops in a flush.
    private mutating func replayRecords(
        into table: inout CacheTable, _ keysMax: Int, now: UInt64, _ remember: (CachedReply) -> Void
    ) throws(Failure) {
        while true {
            while let entry = unreplayed.first {
                if case .clear = entry.content, table.dropSome(at: localPartition, keysMax: keysMax) { return }
                unreplayed.removeFirst()
                guard replay(translate(entry, for: table), in: &table, now: now) else {
                    throw table.roles.takeOverfull(localPartition) ? .tooLarge : .unreadable
                }
            }
            unreplayed = []
            guard let (entries, cachedReply) = try nextRecord() else { return }
            unreplayed = entries[...]
            if let cachedReply { remember(cachedReply) }
        }
    }

    private mutating func newChunks(of page: DurableLogAnswer) throws(Failure) -> ArraySlice<DurableChunk> {
        var chunks = page.chunks[...]
        var needed = from
        let hasSameBase = page.state.start == state.start && page.state.sealed == state.sealed
        // The page repeats the last chunk that was replayed. If that differs, the log was replaced, as by a restore,
        // and the rest of it would be applied to the keys of another history.
        if isUnchecked, let anchor {
            guard chunks.popFirst().map(Anchor.init) == anchor else { throw .outdated }
            needed += 1
        }
        let needsSameBase = lane == .base || (isUnchecked && anchor == nil)
        // A compaction has dropped chunks that are still needed, or replaced the base in mid-read. Going on would skip
        // writes.
        guard hasSameBase || (!needsSameBase && page.state.start <= needed) else { throw .outdated }
        // A compaction rewrites the log with the current key hashes, so the mapping is no longer needed.
        if !hasSameBase {
            bytes = (page.state.size.bytes, 0)
            rehashed = [:]
        }
        state = page.state
        isUnchecked = false
        return chunks
    }

    private mutating func nextRecord() throws(Failure) -> (entries: [ReplicaEntry], cachedReply: CachedReply?)? {
        do { return try reader.next() } catch { throw .unreadable }
    }

    /// Converts an entry's key hash to the one under the current cluster name. A removal or edit with an unknown hash
    /// is for a key that the table lacks, so it changes nothing.
    private mutating func translate(_ entry: ReplicaEntry, for table: borrowing CacheTable) -> ReplicaEntry {
        if case .put(let bytes) = entry.content, let parts = try? EntryCodec.Parts(bytes.span) {
            let keyHash = table.keyHash(of: parts.key)
            if keyHash != entry.keyHash { rehashed[entry.keyHash] = keyHash }
        }
        guard let keyHash = rehashed[entry.keyHash] else { return entry }
        var content = entry.content
        if case .edit(let base, let bytes) = content {
            let baseHash = rehashed[base.keyHash] ?? base.keyHash
            content = .edit(base: Journal.Base(keyHash: baseHash, version: base.version), bytes)
        }
        return ReplicaEntry(keyHash: keyHash, version: entry.version, content: content)
    }

    /// Applies an entry in log order, whatever its version, because the clocks of two primaries may differ.
    private mutating func replay(_ entry: ReplicaEntry, in table: inout CacheTable, now: UInt64) -> Bool {
        switch entry.content {
        case .put(let bytes):
            _ = table.removeUnlessNewer(entry.keyHash, through: .latest, at: localPartition)
            guard EntryCodec.isPart(bytes.span) else {
                return table.applyPut(entry, bytes, at: localPartition, now: now)
            }
            guard tree.add(part: bytes.span) else { return false }
            guard tree.isWhole else { return true }
            defer { tree = TreeEntry() }
            return table.install(tree, as: entry, at: localPartition, now: now)
        case .edit(let base, let bytes):
            // The log's base was written while keys kept changing, so the loaded key may include this edit already.
            guard table.version(of: entry.keyHash, at: localPartition) == base.version else { return true }
            return table.applyEdit(entry, base, bytes, at: localPartition, now: now)
        case .drop: _ = table.removeUnlessNewer(entry.keyHash, through: .latest, at: localPartition)
        case .clear: break  // `replayRecords` has dropped the keys.
        case .stub: return false
        }
        return true
    }
}
