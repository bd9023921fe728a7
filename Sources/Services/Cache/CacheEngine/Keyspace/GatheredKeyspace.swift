package import Cluster
package import Reactor
package import Structures

/// Copies of a few entries from several loops, plus the changes that commands made to them. The keys' partitions are
/// reserved meanwhile, so nothing else changes them. The changes are written back to the loops at the end.
///
/// It also serves as a simple reference implementation for `ShardKeyspace`, which must give the same answers. Its
/// values are arrays, which stay charged to the cache's account as long as this keyspace exists.
package final class GatheredKeyspace: Keyspace {
    /// The change to apply to a key on its loop.
    package enum Change: Sendable {
        case none
        case store(StoredEntry)
        case remove
    }

    private struct Slot {
        var entry: StoredEntry?
        var change = Change.none
    }

    package let now: UInt64
    package let valueMax: Int
    package let budget: Int
    private let account: MemoryAccount
    private let seed: PlacementSeed
    private var slots: [[UInt8]: Slot] = [:]
    private var charged = 0
    private var neverEvictedBytesAtStart = 0
    /// That of the latest batch, whose limit on never-evicted entries applies.
    private var database = DatabaseID.httpCache
    /// Tracks the running script or transaction. Only the ceiling counts as exceeded at its start, because
    /// `reserveRoom` checks the sum of the changes against the other limits.
    package let batch = WriteBatch()
    /// Whether a transaction was stopped halfway for lack of memory, so that none of its changes may be stored.
    package var isCut = false
    /// The absent keys whose hash another key has. See `ShardKeyspace.isHashTaken`.
    package var blockedKeys: [[UInt8]] = []
    /// Whether any change adds data, instead of only moving or removing it.
    private var hasAdded = false
    /// Whether data was added while the memory limits still applied to the batch (see `WriteBatch.isLifted`).
    private var hasAddedUnderLimits = false
    /// The hits and misses of the lookups so far.
    package private(set) var hits = 0
    package private(set) var misses = 0

    /// `entries` pairs each key with its entry in `cache`, or with nil if it has none.
    package init(now: UInt64, in cache: CacheDirectory, entries: [(key: [UInt8], entry: StoredEntry?)]) {
        self.now = now
        valueMax = cache.account.valueMax
        budget = cache.account.budget
        account = cache.account
        seed = cache.seed
        for (key, entry) in entries { slots[key] = Slot(entry: entry) }
        neverEvictedBytesAtStart = neverEvictedBytes
    }

    deinit {
        account.release(charged)
    }

    /// The pending change to `key`.
    package func change(of key: [UInt8]) -> Change { slots[key]?.change ?? .none }

    /// Why `reserveRoom` has returned nil.
    package var refusal: CacheError { hasEqualHashes ? .hashTaken : .full }

    private var hasEqualHashes: Bool {
        var hashes: Set<UInt64> = []
        for (key, slot) in slots {
            guard case .store = slot.change else { continue }
            let hash = CacheKey.unreserved(XXH3.hash(key.span, seed: seed.rawValue))
            if blockedKeys.contains(key) || !hashes.insert(hash).inserted { return true }
        }
        return false
    }

    /// Checks that all changes fit when they are spread over `tables` tables, and reserves memory for them unless
    /// `evicts` is set. Returns nil if they do not fit. Otherwise returns the bytes reserved, which the caller must
    /// release once the changes are stored.
    package func reserveRoom(tables: Int, evicts: Bool) -> Int? {
        guard !isCut, !hasEqualHashes else { return nil }
        guard hasAdded else { return 0 }
        let growth = neverEvictedGrowth
        let neverEvictedMax = hasAddedUnderLimits ? account.neverEvictedMax(of: database) : account.limits.ceiling
        guard growth <= 0 || account.neverEvicted + growth <= neverEvictedMax else { return nil }
        let room = evicts ? 0 : roomNeed(tables: tables)
        let most = hasAddedUnderLimits ? nil : account.limits.ceiling
        return room == 0 || account.reserveRoom(room, most: most) ? room : nil
    }

    /// An upper bound on the memory needed to store all changes, when they are spread over `tables` tables.
    package func roomNeed(tables: Int) -> Int {
        var need = RoomNeed()
        for (key, slot) in slots {
            guard case .store(let entry) = slot.change else { continue }
            entry.withParts { value, metadata in
                let shape = RecordShape(
                    keyLength: key.count, valueLength: value.count, isTree: value.isTree, metadata: metadata)
                // An edited tree (a long structure) shares most of its memory with the tree that it replaces.
                need.add(shape, value.isTree ? .bytes(Span()) : value)
            }
        }
        return need.bytes(tables: tables)
    }

    /// Roughly how many bytes the changes add to the entries that are never evicted.
    package var neverEvictedGrowth: Int { neverEvictedBytes - neverEvictedBytesAtStart }

    private var neverEvictedBytes: Int {
        var bytes = 0
        for (key, slot) in slots {
            guard let entry = slot.entry, isNeverEvicted(entry, under: key.span) else { continue }
            bytes += Self.neverEvictedBytes(of: entry, keyLength: key.count)
        }
        return bytes
    }

    private func isNeverEvicted(_ entry: StoredEntry, under key: Span<UInt8>) -> Bool {
        account.neverEvicts(entry.kind, entry.deadlines, under: key)
    }

    private static func neverEvictedBytes(of entry: StoredEntry, keyLength: Int) -> Int {
        CacheRecord.headerBytes + keyLength + entry.length + MemoryLimits.neverEvictedIndexBytes
    }

    /// Discards all pending changes.
    package func forgetChanges() {
        for key in slots.keys { slots[key]?.change = .none }
    }

    private func entry(_ key: Span<UInt8>) -> StoredEntry? {
        guard let slot = slots[[UInt8](span: key)] else { preconditionFailure("a key that was not gathered") }
        return slot.entry
    }

    /// Stores an entry, or removes the key if the entry has already expired.
    private func set(_ key: Span<UInt8>, _ entry: StoredEntry) {
        let isPast = entry.deadlines.expiresAt != 0 && entry.deadlines.expiresAt <= now
        slots[[UInt8](span: key)] =
            isPast ? Slot(entry: nil, change: .remove) : Slot(entry: entry, change: .store(entry))
        if isPast { batch.noteChange() } else { batch.noteWrite() }
    }

    /// Records that a change adds data, and charges the memory account for the `bytes` that the change copies.
    private func charge(_ bytes: Int) throws(CacheError) {
        guard account.reserveRoom(bytes, most: batch.usedMax(taking: bytes, account.limits, evicts: true)) else {
            account.requestRoom(bytes)
            throw .full
        }
        account.noteTaken(bytes, by: batch)
        charged += bytes
        hasAdded = true
        if !batch.isLifted { hasAddedUnderLimits = true }
    }
}

extension GatheredKeyspace {
    private func lookUp(_ key: Span<UInt8>, isCounted: Bool) -> StoredEntry? {
        let entry = entry(key)
        if isCounted, !ChannelKeys.contains(key) { if entry == nil { misses += 1 } else { hits += 1 } }
        return entry
    }

    package func read(_ key: Span<UInt8>, isCounted: Bool, _ body: (Span<UInt8>) -> Void) -> EntryFacts? {
        guard let entry = lookUp(key, isCounted: isCounted) else { return nil }
        entry.withBytes(body)
        return entry.facts(keyLength: key.count)
    }

    package func value(of key: Span<UInt8>, isCounted: Bool) -> (kind: ValueKind, value: StoredEntry.Value)? {
        lookUp(key, isCounted: isCounted).map { ($0.kind, $0.value) }
    }

    package func facts(of key: Span<UInt8>, isCounted: Bool) -> EntryFacts? {
        lookUp(key, isCounted: isCounted)?.facts(keyLength: key.count)
    }

    package func peek(at key: Span<UInt8>, _ body: (Span<UInt8>) -> Void) { entry(key)?.withBytes(body) }

    package func recordUse(_ key: Span<UInt8>) -> Bool { lookUp(key, isCounted: true) != nil }

    package func copy(of key: Span<UInt8>, isCounted: Bool) -> StoredEntry? { lookUp(key, isCounted: isCounted) }

    package func put(
        _ key: Span<UInt8>, _ value: CacheValue, _ deadlines: Deadlines, keepsDeadlines: Bool, condition: CacheCondition
    ) throws(CacheError) -> PutOutcome {
        let old = entry(key)
        guard condition.holds(for: old?.version) else { return .failed(current: old?.version) }
        let deadlines = keepsDeadlines ? old?.deadlines ?? deadlines : deadlines
        switch value {
        case .bytes(let bytes):
            try charge(bytes.count)
            set(key, StoredEntry(.bytes([UInt8](span: bytes)), deadlines))
        case .blob(let blob):
            try charge(0)
            set(key, StoredEntry(.blob(blob), deadlines))
        case .tree: preconditionFailure("a tree is not a plain value")
        }
        return old == nil ? .created : .replaced
    }

    package func putPairs(of words: Arguments) throws(CacheError) {
        var bytes = 0
        for index in stride(from: 1, to: words.count, by: 2) {
            if case .bytes(let value) = words.value(index + 1) { bytes += value.count }
        }
        try charge(bytes)
        for index in stride(from: 1, to: words.count, by: 2) {
            switch words.value(index + 1) {
            case .bytes(let value): set(words[index], StoredEntry(.bytes([UInt8](span: value)), .none))
            case .blob(let blob): set(words[index], StoredEntry(.blob(blob), .none))
            case .tree: preconditionFailure("a word is not a tree")
            }
        }
    }

    package func store(_ key: Span<UInt8>, _ entry: StoredEntry) throws(CacheError) {
        if case .bytes(let bytes) = entry.value { try charge(bytes.count) } else { try charge(0) }
        set(key, entry)
    }

    package func store(_ key: Span<UInt8>, moved entry: StoredEntry) { set(key, entry) }

    package func restore(_ key: Span<UInt8>, _ entry: StoredEntry?) {
        if let entry { set(key, entry) } else { _ = remove(key) }
    }

    package func hidesUnproven(_ key: Span<UInt8>) -> Bool { false }

    package func remove(_ key: Span<UInt8>) -> Bool {
        let isThere = entry(key) != nil
        slots[[UInt8](span: key)] = Slot(entry: nil, change: .remove)
        if isThere { batch.noteChange() }
        return isThere
    }

    package func setDeadlines(_ key: Span<UInt8>, _ deadlines: Deadlines) throws(CacheError) -> Bool {
        guard var entry = entry(key) else { return false }
        let wasNeverEvicted = isNeverEvicted(entry, under: key)
        entry.deadlines = deadlines
        if !wasNeverEvicted, isNeverEvicted(entry, under: key) { try charge(0) }
        set(key, entry)
        return true
    }

    package func increment(_ key: Span<UInt8>, by amount: Int64) throws(CacheError) -> Int64 {
        let old = entry(key)
        guard (old?.kind ?? .bytes) == .bytes else { throw .wrongKind }
        var number: Int64? = 0
        old?.withBytes { number = DecimalText.parse($0) }
        guard let number else { throw .notAnInteger }
        let (sum, isOverflow) = number.addingReportingOverflow(amount)
        guard !isOverflow else { throw .overflow }
        try charge(DecimalText.lengthMax)
        var entry = old ?? StoredEntry(.bytes([]), .none)
        entry.value = .bytes([UInt8](span: DecimalText(sum).span))
        set(key, entry)
        return sum
    }

    package func overwrite(
        _ key: Span<UInt8>, from offset: Int, with bytes: Span<UInt8>
    ) throws(CacheError) -> Int {
        var entry = entry(key) ?? StoredEntry(.bytes([]), .none)
        guard entry.kind == .bytes else { throw .wrongKind }
        let length = entry.length
        let isArray = if case .bytes = entry.value { true } else { false }
        try charge(max(0, offset + bytes.count - length) + (isArray ? 0 : length))
        // Drop the slot's reference to the array, or the change below would copy it.
        slots[[UInt8](span: key)] = Slot()
        var value = entry.takeBytes()
        if value.count < offset + bytes.count {
            value.append(contentsOf: repeatElement(0, count: offset + bytes.count - value.count))
        }
        for index in bytes.indices { value[offset + index] = bytes[index] }
        entry.value = .bytes(value)
        set(key, entry)
        return value.count
    }

    package func structure(_ key: Span<UInt8>, _ kind: ValueKind, isCounted: Bool) throws(CacheError) -> Elements? {
        guard let entry = lookUp(key, isCounted: isCounted) else { return nil }
        guard entry.kind == kind else { throw .wrongKind }
        return entry.structure
    }

    package func edit(
        _ key: Span<UInt8>, _ kind: ValueKind, growth: Int, _ body: (inout Elements) -> Void
    ) throws(CacheError) {
        let old = entry(key)
        guard (old?.kind ?? kind) == kind else { throw .wrongKind }
        if growth > 0 { try charge(growth) }
        var elements = old?.structure ?? Elements()
        let revision = elements.revision
        body(&elements)
        guard elements.revision != revision, old != nil || !elements.isEmpty else { return }
        batch.noteChange()
        guard !elements.isEmpty else { return restore(key, nil) }
        set(key, StoredEntry(elements, kind, deadlines: old?.deadlines ?? .none))
    }

    // All limits are checked later, for all changes together.
    package func checkDisk(for key: Span<UInt8>) throws(CacheError) {}

    package func beginBatch(in database: DatabaseID) {
        self.database = database
        batch.begin(exceeded: account.enforcesCeiling(evicts: true) ? .ceiling : [])
    }
    package func endBatch() { batch.end() }

    package var isInPlace: Bool { false }
}

extension ShardKeyspace {
    /// Whether a live key has the hash of this absent one, so that it cannot be stored.
    package func isHashTaken(_ key: Span<UInt8>) -> Bool {
        box.contents.table.isHashTaken(box.contents.table.key(key), now: now)
    }

    /// Stores changes that `GatheredKeyspace.reserveRoom` has accepted, so none is refused.
    package func apply(_ changes: [(key: [UInt8], change: GatheredKeyspace.Change)], evicts: Bool) {
        for (key, change) in changes {
            switch change {
            case .none: break
            case .remove: _ = remove(key.span)
            case .store(let entry): if !evicts || (try? store(key.span, entry)) == nil { restore(key.span, entry) }
            }
        }
    }
}

extension StoredEntry {
    /// Moves the value out as an array, without adding a reference to it, and leaves an empty value.
    fileprivate mutating func takeBytes() -> [UInt8] {
        let old = value
        value = .bytes([])
        switch consume old {
        case .bytes(let bytes): return bytes
        case .blob(let blob): return [UInt8](span: blob.span)
        case .tree: preconditionFailure("a string is not a tree")
        }
    }
}
