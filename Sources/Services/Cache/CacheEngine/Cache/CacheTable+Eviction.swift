import Cluster

extension CacheTable {
    /// The most work that one put may do to make room. One unit of work, about 0.3 µs, is checking one eviction
    /// candidate or moving one record.
    static let roomUnits = 512
    /// The units of work that a put may spend on making room for another request, which was refused for lack of memory.
    static let wantedUnits = 32
    /// The most entries requeued before one is evicted regardless of its frequency. Without this limit, the first
    /// eviction after a long run of hits would walk the main queue three times.
    private static let visitsMax = 64
    /// When a follower is short of memory, each round of eviction removes `1 / shareFraction` of the evictable entries
    /// in the partitions that it follows.
    private static let shareFraction = 100

    /// Makes room for `blobBytes` and a block of `sizeClass`, if given, or throws to refuse the put. Returns true if
    /// entries may have been evicted or moved, which invalidates refs.
    ///
    /// If room is still lacking after `roomUnits` of work, the put may exceed the budget, up to the account's limit.
    /// Later calls then evict the excess.
    @inline(__always)
    mutating func makeRoom(for sizeClass: Int?, blobBytes: Int, now: UInt64) throws(CacheError) -> Bool {
        guard account.isShort(of: blobBytes + pageCost(for: sizeClass)) else { return false }
        return try shedForRoom(for: sizeClass, blobBytes: blobBytes, now: now)
    }

    private mutating func shedForRoom(
        for sizeClass: Int?, blobBytes: Int, now: UInt64
    ) throws(CacheError) -> Bool {
        guard !hasReservedRoom else { return false }
        let isOwn = account.used + blobBytes + pageCost(for: sizeClass) > account.budget
        var units = isOwn ? Self.roomUnits : Self.wantedUnits
        while units > 0, mustShed(extra: blobBytes + pageCost(for: sizeClass)) {
            let spent = shed(units: units, for: blobBytes + pageCost(for: sizeClass), now: now)
            guard spent > 0 else { break }
            units -= spent
        }
        let extra = blobBytes + pageCost(for: sizeClass)
        guard account.used + extra <= usedMax(taking: extra) else {
            account.requestRoom(extra)
            counts.refused += 1
            throw .full
        }
        account.noteTaken(extra, by: batch)
        return true
    }

    func usedMax(taking bytes: Int) -> Int {
        batch.usedMax(taking: bytes, account.limits, evicts: evictor.policy == .evict)
    }

    private func pageCost(for sizeClass: Int?) -> Int {
        guard let sizeClass, arena.needsPage(sizeClass) else { return 0 }
        return CacheArena.pageCost
    }

    /// Takes one step to free memory: moves some records off a surplus page, or evicts one entry. Returns the units of
    /// work done, or 0 if nothing can be freed. `extra` is the size of the write that needs the room.
    mutating func shed(units: Int, for extra: Int, now: UInt64) -> Int {
        if arena.evacuating != CacheArena.noPage { return evacuate(units: units) }
        if let sizeClass = arena.roomiestClass(slack: 0) { return beginEvacuation(of: sizeClass, units: units) }
        guard evictor.policy == .evict else { return 0 }
        let isEmptier = roles.isEmptierThanCopies(evictableCount: queues.evictableCount)
        return isEmptier && account.mayDeferEviction(extra: extra) ? 0 : evict(units: units, now: now)
    }

    /// Evicts one entry and returns the number of candidates checked. Entries whose primary is another node are
    /// requeued instead, and the search gives up after `units` of those.
    private mutating func evict(units: Int, now: UInt64) -> Int {
        guard queues.evictableCount > roles.foreignCount else { return 0 }
        var requeued = 0
        var foreign = 0
        while foreign < units {
            switch evictNext(now: now, mustGo: requeued + 1 >= Self.visitsMax) {
            case .gone: return requeued + foreign + 1
            case .requeued: requeued += 1
            case .foreign: foreign += 1
            }
        }
        return requeued + foreign
    }

    /// Evicts a hundredth of the entries in the partitions `followed`, on behalf of a follower that is short of memory
    /// (cache rule: eviction; only primaries evict). Returns the number evicted, or nil if nothing may be evicted.
    mutating func evictShare(of followed: [PartitionID], now: UInt64) -> Int? {
        var wanted = [Bool](repeating: false, count: partitions.count)
        var entries = 0
        for partition in followed where isOwn(partition) {
            let localPartition = partitions.localPartition(of: partition)
            wanted[localPartition] = true
            entries += evictableEntries(at: localPartition)
        }
        guard evictor.policy == .evict, entries > 0 else { return nil }

        let count = max(1, entries / Self.shareFraction)
        var gone = 0
        for _ in 0..<FollowerRelief.visitsMax {
            if evictNext(now: now, mustGo: false, of: wanted) == .gone { gone += 1 }
            if gone == count || queues.bytes == 0 { break }
        }
        return gone
    }

    private enum Verdict {
        /// It has left the queues of eviction.
        case gone
        case requeued
        /// The entry was skipped: its partition has another primary or was not selected, or the entry is spared.
        case foreign
    }

    /// Checks the next eviction candidate. It is evicted only if this node is the primary of its partition. If given,
    /// `wanted` selects the partitions to evict from, by their index in the table.
    private mutating func evictNext(now: UInt64, mustGo: Bool, of wanted: [Bool]? = nil) -> Verdict {
        let isMainBarren = evictor.isMainBarren(mainCount: queues.main.count, foreignCount: roles.foreignCount)
        let isSmall = queues.isSmallNext || (isMainBarren && queues.small.count > 0)
        let ref = isSmall ? queues.small.oldest : queues.main.oldest
        let record = arena.record(ref)
        let key = key(record.key)
        let localPartition = partitions.localPartition(of: key.partition)
        guard isOwn(localPartition), wanted?[localPartition] ?? true, !isSpared(record) else {
            // Move skipped entries to the main queue. Otherwise they would keep the small queue over its share, and
            // only new keys would be evicted.
            requeue(ref, isMain: true)
            evictor.noteCandidate(isSkipped: true)
            return .foreign
        }
        evictor.noteCandidate(isSkipped: false)
        // A server that joins an unfinished cluster may have got old queues before it knew that.
        settleKeeping(key, ref)
        guard !record.flags.isNeverEvicted else { return .gone }
        if record.isGone(now) {
            drop(ref, key, .expired, record.version)
            return .gone
        }
        let frequency = record.flags.frequency
        if !mustGo, frequency >= (isSmall ? EvictionQueues.promotionFrequency : 1) {
            record.flags.frequency = isSmall ? 0 : frequency - 1
            requeue(ref, isMain: true)
            return .requeued
        }
        if isSmall {
            leaveGhost(of: key)
            counts.evictedFromSmall += 1
        } else {
            counts.evictedFromMain += 1
        }
        drop(ref, key, .evicted, record.version)
        return .gone
    }

    private func isSpared(_ record: CacheRecord) -> Bool {
        evictor.sparesOldKeys && MoveRank(CacheEntry(record, isStale: false), in: .httpCache) != nil
    }

    private mutating func requeue(_ ref: UInt32, isMain: Bool) {
        let bytes = footprint(ref)
        queues.remove(ref, bytes: bytes, arena)
        queues.append(ref, isMain: isMain, bytes: bytes, arena)
    }

    private mutating func leaveGhost(of key: borrowing CacheKey) {
        evictor.noteEvictionFromSmall(of: key.hash, evictableCount: queues.evictableCount)
        charges.noteGhosts(bytes: evictor.ghostBytes)
    }
}
