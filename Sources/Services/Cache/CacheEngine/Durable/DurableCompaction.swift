import Cluster
import Replication

/// Writes a new *base* for a durable database's log: a copy of all its keys, which replaces the earlier records. It
/// works in steps, and keys may change in between (durable rule: compaction; the primary writes a new base while it
/// keeps serving).
struct DurableCompaction {
    /// The database to copy: the durable one, or the in-memory database whose keys are being migrated into it.
    private let source: DatabaseID
    /// The hash at which the walk over the index resumes, or nil once the walk is done.
    private var cursor: UInt64? = 0
    /// Keys found but not yet written. They are held by hash, because records move.
    private var keyHashes: [UInt64] = []
    /// A copy of the long structure that is being written in parts. Later writes do not change it.
    private var tree: (entry: TreeEntry, version: Version, position: Int)?
    private var lane = DurableRecordWriter()

    /// The most keys that one `takeChunk` handles. `lookKeys` is how many are read from the index at a time.
    private static let stepKeysMax = 8_192
    private static let lookKeys = 256

    init(of source: DatabaseID) { self.source = source }

    var byteCount: Int { lane.end }
    var isDone: Bool { isWalked && lane.untaken == 0 }
    private var isWalked: Bool { cursor == nil && keyHashes.isEmpty && tree == nil }

    mutating func takeChunk(bytesMax: Int, from table: borrowing CacheTable) -> [UInt8] {
        let localPartition = table.localPartition(of: source)
        for _ in 0..<Self.stepKeysMax {
            guard lane.untaken < bytesMax, !isWalked else { break }
            if let (entry, version, position) = tree {
                let (bytes, next) = entry.part(from: position, bytesMax: TreeEntry.partBytes)
                tree = next.map { (entry, version, $0) }
                add(bytes, version, table)
            } else if let keyHash = keyHashes.popLast() {
                copy(table.ref(of: keyHash, at: localPartition), table)
            } else if let from = cursor {
                var refs: [UInt32] = []
                var visits: Int = .max
                let next = table.copies[localPartition].byKeyHash.collect(
                    from: from, into: &refs, entriesMax: Self.lookKeys, visits: &visits)
                for ref in refs { keyHashes.append(table.keyHash(table.arena.record(ref))) }
                cursor = next < PartitionIndex.hashEnd ? next : nil
            }
        }
        return lane.takeChunk(max: bytesMax)
    }

    private mutating func copy(_ ref: UInt32, _ table: borrowing CacheTable) {
        guard ref != 0 else { return }
        let record = table.arena.record(ref)
        guard record.database == source, !table.isVoid(record) else { return }
        if let entry = CacheEntry(record, isStale: false).inParts {
            tree = (entry, record.version, 0)
        } else {
            add(EntryCodec.encode(record), record.version, table)
        }
    }

    private mutating func add(_ encoded: [UInt8], _ version: Version, _ table: borrowing CacheTable) {
        let bytes = source.isDurable ? encoded : EntryCodec.madeDurable(encoded)
        guard let parts = try? EntryCodec.Parts(bytes.span) else { preconditionFailure("an entry does not decode") }
        lane.add([ReplicaEntry(keyHash: table.keyHash(of: parts.key), version: version, content: .put(bytes))])
    }
}

extension EntryCodec {
    /// Rewrites an encoded entry so that its key belongs to `DatabaseID.durable`.
    static func madeDurable(_ entry: [UInt8]) -> [UInt8] {
        guard let parts = try? Parts(entry.span) else { return entry }
        let key = DatabaseID(of: parts.key).durable.key(for: parts.key)
        let end = entry.count - parts.value.count
        var moved = entry
        moved.replaceSubrange(end - parts.key.count..<end, with: key)
        moved.replaceSubrange(2..<4, with: [UInt8(truncatingIfNeeded: key.count), UInt8(key.count >> 8)])
        return moved
    }
}
