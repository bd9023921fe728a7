import Cluster
import Replication
import Structures

/// Rebuilds a durable group in a table from the pages of its log (Group rule 5).
struct GroupLoad {
    enum Fault: Error {
        /// The table has no addresses left.
        case tooLarge
        case unreadable
    }

    private let state: GroupState
    private let place: Int
    private var lane = GroupLane.base
    private var from: UInt64
    private var reader = GroupRecordReader()
    /// The structure of the base whose parts are arriving.
    private var tree = TreeEntry()
    /// Key hashes are seeded by the cluster's name. This maps those of another name to today's.
    private var rehashed: [UInt64: UInt64] = [:]
    private(set) var bytes = (base: 0, tail: 0)
    private(set) var isDone = false

    init(_ state: GroupState, at place: Int) { (self.state, self.place, from) = (state, place, state.start) }

    var request: GroupRequest { .page(epoch: state.epoch, lane: lane, from: from) }

    /// The log was written under another cluster name. A drop names its key only by the hash, so no record may be added
    /// before a new base has replaced the log.
    var hasForeignHashes: Bool { !rehashed.isEmpty }

    /// Takes the answer to `request`. After a fault the group must not be served.
    mutating func take(
        _ chunks: [GroupChunk], into table: inout CacheTable, now: UInt64, remember: (WriteMark) -> Void
    ) throws(Fault) {
        for chunk in chunks {
            reader.add(chunk)
            while let (entries, mark) = try nextRecord() {
                for entry in entries where !replay(translate(entry, for: table), in: &table, now: now) {
                    throw table.overfull.remove(place) == nil ? .unreadable : .tooLarge
                }
                if let mark { remember(mark) }
            }
            from = chunk.number + 1
            if lane == .base { bytes.base += chunk.bytes.count } else { bytes.tail += chunk.bytes.count }
        }
        guard chunks.isEmpty else { return }
        isDone = lane == .tail
        (lane, from, reader) = (.tail, state.start, GroupRecordReader())
    }

    private mutating func nextRecord() throws(Fault) -> (entries: [ReplicaEntry], mark: WriteMark?)? {
        do { return try reader.next() } catch { throw .unreadable }
    }

    /// A drop or an edit whose hash has no pair is for a key that the table lacks, so it changes nothing.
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

    /// Order decides, not versions: the clocks of two primaries may differ.
    private mutating func replay(_ entry: ReplicaEntry, in table: inout CacheTable, now: UInt64) -> Bool {
        switch entry.content {
        case .put(let bytes):
            _ = table.takeOut(entry.keyHash, through: .latest, at: place)
            guard EntryCodec.isPart(bytes.span) else { return table.applyPut(entry, bytes, at: place, now: now) }
            guard tree.add(part: bytes.span) else { return false }
            guard tree.isWhole else { return true }
            defer { tree = TreeEntry() }
            return table.install(tree, as: entry, at: place, now: now)
        case .edit(let base, let bytes):
            // The base was copied while the tail grew, so it may have this edit already.
            guard table.version(of: entry.keyHash, at: place) == base.version else { return true }
            return table.applyEdit(entry, base, bytes, at: place, now: now)
        case .drop: _ = table.takeOut(entry.keyHash, through: .latest, at: place)
        case .clear: table.dropAll(at: place)
        case .stub: return false
        }
        return true
    }
}
