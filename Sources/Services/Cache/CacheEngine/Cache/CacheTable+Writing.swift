package import Cluster

extension CacheTable {
    /// Stores a value if the condition holds. An entry past its `expiresAt` counts as absent.
    ///
    /// With `keepsDeadlines`, a fresh entry keeps its deadlines, and those in `metadata` apply only to a new entry.
    package mutating func put<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, _ value: CacheValue, _ metadata: CacheMetadata,
        condition: CacheCondition = .always, keepsDeadlines: Bool = false,
        now: UInt64, version: Version, tags: borrowing Tags
    ) throws(CacheError) -> PutOutcome {
        let ref = find(key, now: now, tags: tags)
        let isFresh = ref != 0 && !arena.record(ref).isExpired(now)
        let current = isFresh ? arena.record(ref).version : nil
        guard condition.holds(for: current) else { return .failed(current: current) }
        let keeps = keepsDeadlines && isFresh
        try write(
            key, value, keeps ? metadata.with(arena.record(ref).deadlines) : metadata,
            over: ref, now: now, version: version)
        return isFresh ? .replaced : .created
    }

    /// The fast path for the most frequent write: an unconditional `put` without metadata.
    package mutating func putPlain<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, _ value: CacheValue, now: UInt64, version: Version, tags: borrowing Tags
    ) throws(CacheError) {
        let ref = find(key, now: now, tags: tags)
        if ref != 0, !account.isShort(of: 0), rewrite(key, ref, value, version: version) { return }
        try write(key, value, CacheMetadata(), over: ref, now: now, version: version)
    }

    /// Gives a fresh entry new deadlines and a new version. Returns false if there is no fresh entry.
    package mutating func touch<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, _ deadlines: Deadlines, now: UInt64, version: Version, tags: borrowing Tags
    ) throws(CacheError) -> Bool {
        let ref = find(key, now: now, tags: tags)
        guard ref != 0, !arena.record(ref).isExpired(now) else { return false }
        let record = arena.record(ref)
        if record.isStructure { hasTouchedStructure = true }
        if record.flags.hasTree { openJournal(key, record) } else { noteEdit(key, record, nil, version: version) }
        if !record.flags.isNeverEvicted,
            account.neverEvicts(record.flags.kind, expiresAt: deadlines.expiresAt, in: key.database)
        {
            try checkRoomToKeep(footprint(ref), in: key.database)
        }
        guard record.flags.hasExtras || deadlines.staleUntil == 0 else {
            try rebuild(key, ref, record.storedValue, deadlines, version: version)
            return true
        }
        recordChange(key, ref, version, deadlines)
        if record.flags.hasExtras {
            record.staleUntil = deadlines.staleUntil
        }
        record.countAccess()
        settleKeeping(key, ref)
        return true
    }

    /// Removes an entry if the condition holds.
    package mutating func remove<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, condition: CacheCondition = .always,
        now: UInt64, version: Version, tags: borrowing Tags
    ) -> RemoveOutcome {
        let ref = find(key, now: now, tags: tags)
        let isFresh = ref != 0 && !arena.record(ref).isExpired(now)
        let current = isFresh ? arena.record(ref).version : nil
        guard condition.holds(for: current) else { return .failed(current: current) }
        guard ref != 0 else {
            dropAbsent(key, version)
            return .absent
        }
        if arena.record(ref).isStructure { hasTouchedStructure = true }
        drop(ref, key, .deleted, version)
        return isFresh ? .removed : .absent
    }

    /// Adds `amount` to a value that holds a decimal integer, and returns the sum. An absent entry counts as zero and
    /// is created with `deadlines`; an existing one keeps its metadata.
    package mutating func increment<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, by amount: Int64, deadlines: Deadlines = .none,
        now: UInt64, version: Version, tags: borrowing Tags
    ) throws(CacheError) -> Int64 {
        let ref = find(key, now: now, tags: tags)
        guard ref != 0, !arena.record(ref).isExpired(now) else {
            let text = DecimalText(amount)
            try write(
                key, .bytes(text.span), CacheMetadata(deadlines: deadlines), over: ref, now: now, version: version)
            return amount
        }
        let record = arena.record(ref)
        guard record.flags.kind == ValueKind.bytes.rawValue else { throw .wrongKind }
        guard let number = DecimalText.parse(record.value) else { throw .notAnInteger }
        let (sum, isOverflow) = number.addingReportingOverflow(amount)
        guard !isOverflow else { throw .overflow }
        let text = DecimalText(sum)
        // With a long key, even a short value is stored in a blob, so `hasBlob` must be checked.
        if !record.flags.hasBlob, record.keyOffset + record.keyLength + text.count <= arena.blockBytes(of: ref) {
            recordChange(key, ref, version, record.deadlines)
            record.writeValue(text.span)
            record.countAccess()
        } else {
            try rebuild(key, ref, .bytes(text.span), record.deadlines, version: version)
        }
        return sum
    }
}
