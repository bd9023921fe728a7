import Cluster
package import Reactor

/// An upper bound on the memory that several entries need, computed before any is stored.
struct RoomNeed {
    /// The total size of the records' blocks.
    private var blockBytes = 0
    /// One bit for each size class in use.
    private var classes: UInt64 = 0
    private var blobBytes = 0

    private static let sizes = SizeClasses()

    mutating func add(_ shape: RecordShape, _ value: CacheValue) {
        let sizeClass = Self.sizes.index(for: shape.bytes)
        blockBytes += Self.sizes.bytes(sizeClass)
        classes |= 1 << UInt64(sizeClass)
        blobBytes += Self.blobBytes(shape, value)
    }

    /// The bytes needed if the entries are spread over `tables` tables. It allows two extra pages per size class and
    /// table, because pages may be only partly filled.
    func bytes(tables: Int) -> Int {
        let pages = blockBytes / CacheArena.pageBytes + 2 * classes.nonzeroBitCount * tables
        return pages * CacheArena.pageCost + blobBytes
    }

    /// The bytes that must be allocated outside the record, for a blob or a long structure. A value that arrived as a
    /// blob needs none, because it has been charged already.
    static func blobBytes(_ shape: RecordShape, _ value: CacheValue) -> Int {
        guard shape.hasBlob, case .bytes(let bytes) = value else { return value.isTree ? value.count : 0 }
        return bytes.count + Blob.overhead
    }
}

/// Reserves room for several entries before writing any, so that either all or none are stored.
///
/// The room is charged to the memory account in one atomic step, so other shards cannot take it. While room is
/// reserved, the writes themselves do not evict.
extension CacheTable {
    /// Reserves room for the key-value pairs that follow the command name in `words`, and returns the bytes charged.
    /// Throws if they do not all fit.
    mutating func reserveRoom(forPairsOf words: Arguments, now: UInt64) throws(CacheError) -> Int {
        let need = try roomNeed(forPairsOf: words)
        try checkRoomToKeep(
            neverEvictedGrowth(forPairsOf: words), in: words.count > 1 ? DatabaseID(of: words[1]) : .httpCache)
        if account.reserveRoom(need, most: nil) { return need }
        return try shedForRoom(forPairsOf: words, now: now)
    }

    private func neverEvictedGrowth(forPairsOf words: Arguments) -> Int {
        var growth = 0
        for index in stride(from: 1, to: words.count, by: 2) where DatabaseID(of: words[index]).hasOnePartition {
            let length = words[index + 1].count
            let shape = RecordShape(keyLength: words[index].count, valueLength: length, metadata: CacheMetadata())
            growth += max(0, neverEvictedGrowth(shape, valueLength: length, over: locate(key(words[index]))))
        }
        return growth
    }

    private func roomNeed(forPairsOf words: Arguments) throws(CacheError) -> Int {
        var need = RoomNeed()
        for index in stride(from: 1, to: words.count, by: 2) {
            let value = words.value(index + 1)
            let shape = RecordShape(keyLength: words[index].count, valueLength: value.count, metadata: CacheMetadata())
            guard fits(shape, value) else { throw .tooLarge }
            need.add(shape, value)
        }
        return need.bytes(tables: 1)
    }

    /// The bytes needed to store the key-value pairs in `words`, given the table's current state. Existing entries keep
    /// their blocks if the size class matches, and free blocks are reused.
    private func exactNeed(forPairsOf words: Arguments) -> Int {
        var blocks = [Int](repeating: 0, count: arena.classes.count)
        var bytes = 0
        for index in stride(from: 1, to: words.count, by: 2) {
            let value = words.value(index + 1)
            let shape = RecordShape(keyLength: words[index].count, valueLength: value.count, metadata: CacheMetadata())
            let sizeClass = arena.classes.index(for: shape.bytes)
            let ref = locate(key(words[index]))
            if ref == 0 || arena.sizeClass(of: ref) != sizeClass { blocks[sizeClass] += 1 }
            bytes += RoomNeed.blobBytes(shape, value)
        }
        for (sizeClass, count) in blocks.enumerated() where count > 0 {
            bytes += arena.pagesNeeded(for: count, sizeClass) * CacheArena.pageCost
        }
        return bytes
    }

    private mutating func shedForRoom(forPairsOf words: Arguments, now: UInt64) throws(CacheError) -> Int {
        var units = Self.roomUnits * (words.count / 2)
        var need = exactNeed(forPairsOf: words)
        while units > 0, mustShed(extra: need) {
            let spent = shed(units: units, for: need, now: now)
            guard spent > 0 else { break }
            units -= spent
        }
        // Compute the need again, because making room may have evicted one of these keys or used up free blocks.
        need = exactNeed(forPairsOf: words)
        guard need == 0 || account.reserveRoom(need, most: usedMax(taking: need)) else {
            account.requestRoom(need)
            counts.refused += 1
            throw .full
        }
        account.noteTaken(need, by: batch)
        return need
    }
}

extension Arguments {
    /// The argument at `index` as a value to store. An argument that arrived as a blob is passed by reference.
    @_lifetime(copy self)
    package func value(_ index: Int) -> CacheValue {
        if let blob = blob(index) { return .blob(blob) }
        return .bytes(self[index])
    }
}
