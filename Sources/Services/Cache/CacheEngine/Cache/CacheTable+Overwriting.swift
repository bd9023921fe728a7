package import Cluster
import Reactor

/// Changes part of a value, in place if its block or blob has room, so that setting a bit costs the same in a large
/// bitmap as in a small one. If the blob has been shared with readers, it is copied first.
extension CacheTable {
    /// A growing blob gets spare capacity of a quarter of its length, up to this many bytes.
    static let blobSlackMax = 1 << 20

    /// Writes `bytes` at `offset`, padding any gap after the value with zeros, and returns the new length. An absent
    /// entry counts as empty, and an existing one keeps its metadata.
    package mutating func overwrite<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, from offset: Int, with bytes: Span<UInt8>,
        now: UInt64, version: Version, tags: borrowing Tags
    ) throws(CacheError) -> Int {
        let ref = find(key, now: now, tags: tags)
        guard ref != 0, !arena.record(ref).isExpired(now) else {
            let entry = StoredEntry(.bytes([]), .none)
            try write(key, entry, from: offset, with: bytes, slack: 0, now: now, version: version)
            return offset + bytes.count
        }
        let record = arena.record(ref)
        guard record.flags.kind == ValueKind.bytes.rawValue else { throw .wrongKind }
        noteEdit(key, record, offset..<offset + bytes.count, version: version)
        return try overwrite(key, ref, from: offset, with: bytes, now: now, version: version)
    }

    /// The same for the string at `ref`, whether or not it has expired.
    mutating func overwrite(
        _ key: borrowing CacheKey, _ ref: UInt32, from offset: Int, with bytes: Span<UInt8>, now: UInt64,
        version: Version
    ) throws(CacheError) -> Int {
        let record = arena.record(ref)
        let length = max(record.valueLength, offset + bytes.count)
        if record.canHold(length, blockBytes: arena.blockBytes(of: ref)) {
            recordChange(key, ref, version, record.deadlines)
            record.overwrite(from: offset, with: bytes)
            record.countAccess()
        } else {
            let slack = length > record.valueLength ? min(length / 4, Self.blobSlackMax) : 0
            var entry = StoredEntry(factsOnly: CacheEntry(record, isStale: false))
            // Retain the value without marking it shared, so that nothing changes if there is no room.
            switch record.storedValue {
            case .bytes(let bytes): entry.value = .bytes([UInt8](span: bytes))
            case .blob(let blob): entry.value = .blob(blob)
            case .tree: preconditionFailure("a string is not a tree")
            }
            try write(key, entry, from: offset, with: bytes, slack: slack, now: now, version: version)
        }
        return length
    }

    /// Applies the change to a copy of `entry`'s value and stores the result under `key`. `entry` retains its value,
    /// because making room for the copy may evict the original.
    private mutating func write(
        _ key: borrowing CacheKey, _ entry: StoredEntry, from offset: Int, with bytes: Span<UInt8>, slack: Int,
        now: UInt64, version: Version
    ) throws(CacheError) {
        var entry = entry
        let length = max(entry.length, offset + bytes.count)
        if length <= RecordShape.inlineMax / 2 {
            entry.value = .bytes(Self.changed(entry, from: offset, with: bytes))
        } else {
            guard length <= UInt32.max, length + Blob.overhead <= account.budget else { throw .tooLarge }
            let room = try blob(capacity: length + slack, now: now)
            entry.withBytes { room.append($0) }
            room.overwrite(from: offset, with: bytes)
            entry.value = .blob(room)
        }
        try entry.withParts { value, metadata throws(CacheError) in
            try write(key, value, metadata, over: locate(key), now: now, version: version)
        }
    }

    /// Makes room for a blob, then allocates it and charges the account.
    private mutating func blob(capacity: Int, now: UInt64) throws(CacheError) -> Blob {
        let bytes = capacity + Blob.overhead
        _ = try makeRoom(for: nil, blobBytes: bytes, now: now)
        account.charge(bytes)
        account.adjustHeld(-bytes)
        let blob = Blob(capacity: capacity, charged: account)
        blob.keepPrivate()
        return blob
    }

    private static func changed(_ entry: StoredEntry, from offset: Int, with bytes: Span<UInt8>) -> [UInt8] {
        var value: [UInt8] = []
        entry.withBytes { value = [UInt8](span: $0) }
        if value.count < offset + bytes.count {
            value.append(contentsOf: repeatElement(0, count: offset + bytes.count - value.count))
        }
        for index in bytes.indices { value[offset + index] = bytes[index] }
        return value
    }
}
