import Cluster
import Reactor
import Structures

extension CacheTable {
    /// Stores an entry in place of the entry at `ref`, or as a new entry if `ref` is zero.
    mutating func write(
        _ key: borrowing CacheKey, _ value: CacheValue, _ metadata: CacheMetadata,
        over ref: UInt32, now: UInt64, version: Version
    ) throws(CacheError) {
        if metadata.kind != .bytes || (ref != 0 && arena.record(ref).isStructure) { hasTouchedStructure = true }
        if metadata.kind != .bytes, case .bytes(let run) = value, run.count > StoredTree.flatMax {
            var elements = Elements()
            guard elements.append(run: run) else { throw .wrongKind }
            return try write(key, elements, metadata, over: ref, now: now, version: version)
        }
        let shape = RecordShape(
            keyLength: key.bytes.count, valueLength: value.count, isTree: value.isTree, metadata: metadata)
        let sizeClass = arena.classes.index(for: shape.bytes)
        var blobBytes = value.isTree ? value.count : 0
        if shape.hasBlob, case .bytes(let bytes) = value {
            blobBytes = bytes.count + Blob.overhead
        }
        guard hasReservedRoom || fits(shape, value) else { throw .tooLarge }
        if account.neverEvicts(metadata.kind.rawValue, expiresAt: metadata.deadlines.expiresAt, in: key.database) {
            try checkRoomToKeep(neverEvictedGrowth(shape, valueLength: value.count, over: ref), in: key.database)
        }
        var ref = ref
        let isInPlace = ref != 0 && arena.sizeClass(of: ref) == sizeClass
        if try makeRoom(for: isInPlace ? nil : sizeClass, blobBytes: blobBytes, now: now) {
            ref = locate(key)
        }
        if ref == 0 {
            try claimHash(of: key, now: now)
            try insert(key, value, metadata, shape, sizeClass, version)
        } else if arena.sizeClass(of: ref) == sizeClass {
            overwrite(key, ref, value, metadata, shape, version)
        } else {
            try exchange(key, ref, value, metadata, shape, sizeClass, version)
        }
    }

    /// Overwrites a string value in place, if its record has no blob or extras and the size class stays the same.
    /// Otherwise does nothing and returns false.
    @inline(__always)
    mutating func rewrite(_ key: borrowing CacheKey, _ ref: UInt32, _ value: CacheValue, version: Version) -> Bool {
        let record = arena.record(ref)
        var flags = record.flags
        let bytes = CacheRecord.headerBytes + key.bytes.count + value.count
        guard !flags.isSpecial, bytes <= RecordShape.inlineMax,
            arena.sizeClass(of: ref) == arena.classes.index(for: bytes)
        else { return false }
        recordChange(key, ref, version, .none)
        flags.contentType = 0
        record.flags = flags
        switch value {
        case .bytes(let bytes): record.writeValue(bytes)
        case .blob(let blob): record.writeValue(blob.span)
        case .tree: preconditionFailure("a tree is not a plain value")
        }
        return true
    }

    /// Whether an entry of that shape could ever fit in the budget.
    func fits(_ shape: RecordShape, _ value: CacheValue) -> Bool {
        (value.count <= UInt32.max || value.isTree) && shape.bytes + value.count <= account.budget
    }

    /// Rewrites an entry into a new block, keeping its metadata. It may briefly exceed the memory budget instead of
    /// making room, because making room might evict or move this very entry.
    mutating func rebuild(
        _ key: borrowing CacheKey, _ ref: UInt32, _ value: CacheValue, _ deadlines: Deadlines, version: Version
    ) throws(CacheError) {
        let record = arena.record(ref)
        let metadata = record.metadata.with(deadlines)
        let shape = RecordShape(
            keyLength: key.bytes.count, valueLength: value.count, isTree: value.isTree, metadata: metadata)
        let sizeClass = arena.classes.index(for: shape.bytes)
        try exchange(key, ref, value, metadata, shape, sizeClass, version)
    }

    private mutating func insert(
        _ key: borrowing CacheKey, _ value: CacheValue, _ metadata: CacheMetadata,
        _ shape: RecordShape, _ sizeClass: Int, _ version: Version
    ) throws(CacheError) {
        guard let ref = arena.allocate(sizeClass) else { throw .full }
        updatePageCharge()
        fill(ref, key, value, metadata, shape, version, flags: .live)
        arena.record(ref).flags.isNeverEvicted = account.neverEvicts(
            metadata.kind.rawValue, expiresAt: metadata.deadlines.expiresAt, in: key.database)
        let keyHash = key.sharedHash
        let localPartition = partitions.localPartition(of: key.partition)
        let hash = key.indexHash
        let expiresAt = metadata.deadlines.expiresAt
        changePartition(localPartition) { partition in
            partition.index.insert(hash, ref)
            partition.digest.toggle(keyHash, version)
            partition.noteDeadline(expiresAt, instead: 0)
        }
        addToHashIndex(ref, keyHash, at: localPartition)
        let isMain = evictor.noteInsertion(of: key.hash) || !isOwn(localPartition)
        queues.append(ref, isMain: isMain, bytes: footprint(ref), arena)
        tally(arena.record(ref), 1, at: localPartition)
        settleNeverEvicted()
        log(put: ref, keyHash, version, key.partition)
    }

    /// Overwrites the old entry in place. Its block must have the right size.
    private mutating func overwrite(
        _ key: borrowing CacheKey, _ ref: UInt32, _ value: CacheValue, _ metadata: CacheMetadata,
        _ shape: RecordShape, _ version: Version
    ) {
        let record = arena.record(ref)
        let before = footprint(ref)
        recordChange(key, ref, version, metadata.deadlines)
        releaseValue(of: record)
        fill(ref, key, value, metadata, shape, version, flags: record.flags)
        queues.resize(ref, growth: footprint(ref) - before, arena)
        settleKeeping(key, ref)
        settleNeverEvicted()
    }

    /// Writes the entry to a new block, which replaces the old one in the indexes and queues.
    private mutating func exchange(
        _ key: borrowing CacheKey, _ ref: UInt32, _ value: CacheValue, _ metadata: CacheMetadata,
        _ shape: RecordShape, _ sizeClass: Int, _ version: Version
    ) throws(CacheError) {
        guard let new = arena.allocate(sizeClass) else { throw .full }
        updatePageCharge()
        fill(new, key, value, metadata, shape, version, flags: arena.record(ref).flags)
        recordChange(key, ref, version, metadata.deadlines)
        relocate(ref, to: new, key)
        queues.replace(ref, with: new, growth: footprint(new) - footprint(ref), arena)
        settleKeeping(key, new)
        discard(ref)
    }

    /// Points the indexes at `new` instead of `ref`.
    mutating func relocate(_ ref: UInt32, to new: UInt32, _ key: borrowing CacheKey) {
        let hash = key.indexHash
        let localPartition = partitions.localPartition(of: key.partition)
        partitions.change(localPartition) { $0.index.replace(hash, ref, with: new) }
        let keyHash = key.sharedHash
        copies.change(localPartition) { $0.byKeyHash.replace(PartitionCopy.indexHash(keyHash), ref, with: new) }
    }

    /// Writes a whole record. For `flags`, pass those of the replaced entry to keep its eviction state, or `.live` for
    /// a new entry.
    private mutating func fill(
        _ ref: UInt32, _ key: borrowing CacheKey, _ value: CacheValue, _ metadata: CacheMetadata,
        _ shape: RecordShape, _ version: Version, flags old: RecordFlags
    ) {
        let record = arena.record(ref)
        var flags = old
        flags.kind = metadata.kind.rawValue
        flags.contentType = shape.typeCode
        flags.hasBlob = shape.hasBlob
        flags.hasTree = value.isTree
        flags.hasExtras = shape.hasExtras
        record.flags = flags
        record.version = version
        if shape.hasExtras {
            record.writeExtras(metadata)
        }
        record.writeKey(key.bytes)
        record.expiresAt = metadata.deadlines.expiresAt
        switch value {
        case .bytes(let bytes) where shape.hasBlob: record.writeBlob(newBlob(bytes))
        case .bytes(let bytes): record.writeValue(bytes)
        case .blob(let blob) where shape.hasBlob: record.writeBlob(blob)
        case .blob(let blob): record.writeValue(blob.span)
        case .tree(let tree): adopt(tree, into: record)
        }
        if shape.hasBlob {
            charges.noteBlobGrowth(record.blobBytes)
        }
        noteFieldTimes(of: record)
    }

    private func newBlob(_ bytes: Span<UInt8>) -> Blob {
        account.charge(bytes.count + Blob.overhead)
        account.adjustHeld(-(bytes.count + Blob.overhead))
        let blob = Blob(capacity: bytes.count, charged: account)
        blob.keepPrivate()
        blob.append(bytes)
        return blob
    }

    /// Records an entry's new version and deadlines in its record, the digest, the counters and the change log.
    mutating func recordChange(_ key: borrowing CacheKey, _ ref: UInt32, _ version: Version, _ deadlines: Deadlines) {
        let record = arena.record(ref)
        let keyHash = key.sharedHash
        let localPartition = partitions.localPartition(of: key.partition)
        partitions.change(localPartition) { partition in
            partition.digest.replace(keyHash, record.version, with: version)
            partition.noteDeadline(deadlines.expiresAt, instead: record.expiresAt)
        }
        if (deadlines.expiresAt == 0) != (record.expiresAt == 0) {
            databases.noteChange(in: key.database, entries: 0, expiring: deadlines.expiresAt == 0 ? -1 : 1)
        }
        record.version = version
        record.expiresAt = deadlines.expiresAt
        log(put: ref, keyHash, version, key.partition)
    }

    @inline(__always)
    private mutating func log(put ref: UInt32, _ keyHash: UInt64, _ version: Version, _ partition: PartitionID) {
        pending.append(
            CacheChange(
                keyHash: keyHash, version: version, partition: partition, kind: .put, leavesTombstone: false, ref: ref,
                freeCount: arena.freeCount))
    }

    /// The hash that identifies the key in digests and replicated changes. It is the same on every node.
    func keyHash(of key: Span<UInt8>) -> UInt64 { CacheKey.unreserved(XXH3.hash(key, seed: settings.seed)) }

    func keyHash(_ record: CacheRecord) -> UInt64 { keyHash(of: record.key) }
}
