import Cluster

extension CacheTable {
    /// The work that one put may do to make room. One unit, about 0.3 µs, is an eviction candidate checked or a record
    /// moved.
    static let roomUnits = 512
    /// The work that a put may do to make room for another request that was refused.
    static let wantedUnits = 32
    /// The most entries requeued before one is evicted regardless of its frequency. Without this limit, the first
    /// eviction after a long run of hits would walk the main queue three times.
    private static let visitsMax = 64

    /// Makes room for `blobBytes` and a block of `sizeClass`, if given, or throws to refuse the put. Returns true if
    /// entries may have been evicted or moved, which invalidates refs.
    ///
    /// Any shortfall after `roomUnits` of work becomes an overdraft, up to the account's limit, for later calls to work
    /// off.
    @inline(__always)
    mutating func makeRoom(for sizeClass: Int?, blobBytes: Int, now: UInt64) throws(CacheFault) -> Bool {
        guard account.isShort(of: blobBytes + pageCost(for: sizeClass)) else { return false }
        return try shedForRoom(for: sizeClass, blobBytes: blobBytes, now: now)
    }

    private mutating func shedForRoom(
        for sizeClass: Int?, blobBytes: Int, now: UInt64
    ) throws(CacheFault) -> Bool {
        guard !hasReservedRoom else { return false }
        let isOwn = account.used + blobBytes + pageCost(for: sizeClass) > account.budget
        var units = isOwn ? Self.roomUnits : Self.wantedUnits
        while units > 0, mustShed(extra: blobBytes + pageCost(for: sizeClass)) {
            let spent = shed(units: units, now: now)
            guard spent > 0 else { break }
            units -= spent
        }
        let extra = blobBytes + pageCost(for: sizeClass)
        let most = policy == .evict ? account.limit : account.budget
        guard account.used + extra <= most else {
            account.want(extra)
            counts.refused += 1
            throw .full
        }
        return true
    }

    private func pageCost(for sizeClass: Int?) -> Int {
        guard let sizeClass, arena.needsPage(sizeClass) else { return 0 }
        return CacheArena.pageCost
    }

    /// Takes one step to free memory: moves some records off a surplus page, or evicts one entry. Returns the units of
    /// work done, or 0 if nothing can be freed.
    mutating func shed(units: Int, now: UInt64) -> Int {
        if arena.evacuating != CacheArena.noPage { return evacuate(units: units) }
        if let sizeClass = arena.roomiestClass(slack: 0) { return beginEvacuation(of: sizeClass, units: units) }
        return policy == .evict ? evict(units: units, now: now) : 0
    }

    /// Evicts one entry and returns how many it checked. Entries of other primaries are always requeued, so it gives up
    /// after `units` of them.
    private mutating func evict(units: Int, now: UInt64) -> Int {
        guard queues.evictableCount > foreignCount else { return 0 }
        var kept = 0
        var foreign = 0
        while foreign < units {
            switch evictNext(now: now, mustGo: kept + 1 >= Self.visitsMax) {
            case .gone: return kept + foreign + 1
            case .kept: kept += 1
            case .foreign: foreign += 1
            }
        }
        return kept + foreign
    }

    /// Evicts up to `count` entries from the `wanted` partitions that this node is primary of, even if it has room,
    /// because a follower is short of memory (Cache rule 22). Checks at most `count * visitsMax` entries. Returns the
    /// number evicted.
    mutating func evict(upTo count: Int, of wanted: Set<PartitionID>, now: UInt64) -> Int {
        guard queues.evictableCount > foreignCount, policy == .evict else { return 0 }
        var gone = 0
        var visits = 0
        while gone < count, visits < count * Self.visitsMax, queues.evictableCount > 0 {
            visits += 1
            if evictNext(now: now, mustGo: false, of: wanted) == .gone { gone += 1 }
        }
        return gone
    }

    private enum Verdict {
        case gone
        case kept
        /// The entry's partition has another primary, or is not wanted.
        case foreign
    }

    /// Checks the next eviction candidate. Evicts only from this node's own partitions, limited to `wanted` if given.
    private mutating func evictNext(now: UInt64, mustGo: Bool, of wanted: Set<PartitionID>? = nil) -> Verdict {
        let isSmall = queues.isSmallNext || (foreignCount >= queues.main.count && queues.small.count > 0)
        let ref = isSmall ? queues.small.oldest : queues.main.oldest
        let record = arena.record(ref)
        let key = key(record.key)
        let isOwn = isOwn(partitions.place(of: key.partition))
        guard isOwn, wanted?.contains(key.partition) ?? true else {
            // Other primaries' entries go to the main queue. The small one is for entries whose accesses count here.
            requeue(ref, isMain: !isSmall || !isOwn)
            return .foreign
        }
        if record.isGone(now) {
            drop(ref, key, .expired, record.version)
            return .gone
        }
        let frequency = record.flags.frequency
        if !mustGo, frequency >= (isSmall ? EvictionQueues.promotionFrequency : 1) {
            record.flags.frequency = isSmall ? 0 : frequency - 1
            requeue(ref, isMain: true)
            return .kept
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

    private mutating func requeue(_ ref: UInt32, isMain: Bool) {
        let bytes = footprint(ref)
        queues.remove(ref, bytes: bytes, arena)
        queues.append(ref, isMain: isMain, bytes: bytes, arena)
    }

    private mutating func leaveGhost(of key: borrowing CacheKey) {
        ghosts.fit(queues.evictableCount)
        ghosts.insert(key.hash)
        settleGhosts()
    }

    /// Charges the account for the growth of the ghost table.
    mutating func settleGhosts() {
        let growth = ghosts.bytes - use.ghosts
        guard growth != 0 else { return }
        use.ghosts += growth
        account.charge(growth)
    }
}
