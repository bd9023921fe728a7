package import Cluster

extension CacheTable {
    /// Returns the entry under `key` if it is fresh, or if it is stale and `allowStale` is set. The lookup counts as an
    /// access for eviction, and with `isCounted` also as a hit or a miss. Pass false for `countsMiss` if a miss will be
    /// followed by a second lookup.
    @_lifetime(&self)
    package mutating func get<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, allowStale: Bool = false, isCounted: Bool = true, countsMiss: Bool = true,
        now: UInt64, tags: borrowing Tags
    ) -> CacheEntry? {
        let isCounted = isCounted && !ChannelKeys.contains(key.bytes)
        let ref = find(key, isRead: true, now: now, tags: tags)
        guard ref != 0 else {
            if isCounted, countsMiss { counts.misses += 1 }
            return nil
        }
        let record = arena.record(ref)
        let isStale = record.isExpired(now)
        guard !isStale || allowStale else {
            if isCounted, countsMiss { counts.misses += 1 }
            return nil
        }
        record.countAccess()
        if isCounted {
            if isStale { counts.staleHits += 1 } else { counts.hits += 1 }
            hotKeys.count(key.bytes, hash: key.hash, now: now)
        }
        return CacheEntry(record, isStale: isStale)
    }

    /// Adds hits and misses to the statistics, for lookups that did not go through `get`.
    mutating func count(hits: Int, misses: Int) {
        counts.hits &+= UInt64(hits)
        counts.misses &+= UInt64(misses)
    }

    /// A `get` that does not count as an access, for listings, inspection and commands that must not affect eviction.
    @_lifetime(borrow self)
    package func peek<Tags: TagLookup & ~Copyable>(
        _ key: borrowing CacheKey, allowStale: Bool = false, now: UInt64, tags: borrowing Tags
    ) -> CacheEntry? {
        let ref = locate(key)
        guard ref != 0 else { return nil }
        let record = arena.record(ref)
        guard isShown(record, allowStale: allowStale, now: now, tags: tags) else { return nil }
        return CacheEntry(record, isStale: record.isExpired(now))
    }

    /// Tells WATCH whether `key` may have been created and removed again since `moment`, a hybrid clock time at which
    /// the key was absent. In rare cases, the removal of another key causes a false positive.
    func mayHaveGone(_ key: borrowing CacheKey, since moment: UInt64) -> Bool {
        if partitions[partitions.localPartition(of: key.partition)].watchesBrokenAt > moment { return true }
        if removals.latest(hash: key.indexHash) > moment { return true }
        // The entry may have expired without being removed yet.
        let ref = locate(key)
        return ref != 0 && arena.record(ref).version.time > moment
    }

    func isShown<Tags: TagLookup & ~Copyable>(
        _ record: CacheRecord, allowStale: Bool, now: UInt64, tags: borrowing Tags
    ) -> Bool {
        isInForce(record, allowStale: allowStale, now: now, tags: tags) && !hidesUnproven(record)
    }

    /// Whether the entry has neither expired, nor been invalidated or flushed.
    @inline(__always)
    func isInForce<Tags: TagLookup & ~Copyable>(
        _ record: CacheRecord, allowStale: Bool, now: UInt64, tags: borrowing Tags
    ) -> Bool {
        guard allowStale ? !record.isGone(now) : !record.isExpired(now) else { return false }
        return !record.isInvalid(tags) && !isVoid(record)
    }

    /// Passes entries to `show` from `cursor` on, ordered by partition and hash. Returns the next cursor, or nil at the
    /// end. An entry that exists throughout a scan is shown exactly once, whatever else changes. Keys with the same
    /// hash are shown together, so a step may slightly exceed its limits.
    package mutating func scan<Tags: TagLookup & ~Copyable>(
        from cursor: ScanCursor, _ scope: ScanScope = .all, of database: DatabaseID = .httpCache, limits: ScanLimits,
        allowStale: Bool = false, now: UInt64, tags: borrowing Tags, _ show: (borrowing CacheEntry) -> Void
    ) -> ScanCursor? {
        var visits = limits.visits
        var shown = 0
        var scope = scope
        if database.isDurable, let only = database.partition {
            scope = .partitions(first: only, last: only)
            dirtyKeys.noteWalk(of: only)
        }
        var next = collectRefs(
            from: cursor.in(database), scope, of: database, entriesMax: limits.entries, visits: &visits)
        while true {
            for ref in collected {
                let record = arena.record(ref)
                guard isShown(record, allowStale: allowStale, now: now, tags: tags) else { continue }
                guard record.database == database else { continue }
                show(CacheEntry(record, isStale: record.isExpired(now)))
                shown += 1
            }
            guard let from = next, visits > 0, shown < limits.entries else { return next }
            next = collectRefs(from: from, scope, of: database, entriesMax: limits.entries - shown, visits: &visits)
        }
    }

    /// Fills `collected` with refs from the first non-empty partition in `scope`, at or after the cursor, and returns
    /// the next cursor. An empty partition uses up one of the `visits`. Partitions without entries of `database` are
    /// skipped.
    mutating func collectRefs(
        from cursor: ScanCursor, _ scope: ScanScope, of database: DatabaseID? = nil, entriesMax: Int, visits: inout Int
    ) -> ScanCursor? {
        collected.removeAll(keepingCapacity: true)
        let first = max(cursor.partition, scope.first)
        var hash = first == cursor.partition ? UInt64(cursor.hash) : 0
        var localPartition = partitions.firstLocalPartition(from: first)
        while localPartition < partitions.count, partitions.number(at: localPartition) <= scope.last {
            let id = partitions.number(at: localPartition)
            if id != first {
                hash = 0
            }
            guard visits > 0 else { return ScanCursor(partition: id, hash: UInt32(hash)) }
            visits -= 1
            if let database, partitions[localPartition].entries(of: database) == 0 {
                localPartition += 1
                continue
            }
            let next = partitions[localPartition].index.collect(
                from: hash, into: &collected, entriesMax: entriesMax, visits: &visits)
            if next < PartitionIndex.hashEnd { return ScanCursor(partition: id, hash: UInt32(next)) }
            localPartition += 1
            if !collected.isEmpty { break }
        }
        guard localPartition < partitions.count, partitions.number(at: localPartition) <= scope.last else { return nil }
        return ScanCursor(partition: partitions.number(at: localPartition), hash: 0)
    }
}
