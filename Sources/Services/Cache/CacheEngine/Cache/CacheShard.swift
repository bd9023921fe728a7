package import Cluster
package import Reactor
package import Replication
import Synchronization

/// The cache of one event loop: the shell around its table, its clock, its tag stamps and its refresh leases.
///
/// The actor is pinned to its loop, so a request already on that loop enters without a thread hop. It makes no
/// decisions itself: its pure cores, such as `CacheTable` and `RefreshLeases`, decide what is stored, evicted or
/// leased.
package actor CacheShard: LoopActor {
    package nonisolated let loop: EventLoop

    let box: ShardBox
    package private(set) lazy var keyspace = ShardKeyspace(self, box)
    var leases: RefreshLeases
    nonisolated let seed: PlacementSeed
    nonisolated let account: MemoryAccount
    /// The size limit of a value that commands create, in bytes.
    nonisolated package var valueMax: Int { account.valueMax }
    /// The bytes currently charged for tag stamps and leases.
    private var bytesCharged = 0
    private let newestTime = Atomic<UInt64>(0)
    /// The time of the highest version that this shard has issued or been sent, in milliseconds since 1970. It is
    /// updated with each step of maintenance.
    package nonisolated var newestVersionTime: UInt64 { newestTime.load(ordering: .relaxed) }

    private var maintenanceTimer: LoopTimer?
    var leaseTimer: LoopTimer?
    /// The callers waiting for another caller's load, by waiter id.
    var waiters: [UInt64: ParkedWaiter] = [:]
    var latestWaiter: UInt64 = 0
    /// The work waiting for reserved partitions, by ticket.
    var parked: [PartitionReservations.Ticket: @Sendable (isolated CacheShard) -> Void] = [:]
    /// The tickets whose partitions have become free, so that their work in `parked` is ready to run.
    var granted: [PartitionReservations.Ticket] = []
    var isGranting = false
    var backupTrees = BackupTrees()
    var latestTicket: PartitionReservations.Ticket = 0

    /// The time between bounded steps of maintenance (expiry, eviction and compaction). `maintenanceSoonInterval`
    /// applies after a step that suggests more work is waiting.
    private static let maintenanceInterval = Interval.milliseconds(100)
    private static let maintenanceSoonInterval = Interval.milliseconds(2)
    /// The number of entries that one step of maintenance checks for expiry. It checks as many again for invalidated
    /// tags. That takes well under a millisecond.
    private static let expiryVisits = 2_000
    /// The most tag stamps that one step merges into `TagStamps.floor` (see `TagStamps.foldSome`).
    private static let tagFolds = 1_000
    /// A step of maintenance counts as busy if more than `1 / busyFraction` of its visits removed an entry, since more
    /// expired or invalidated entries are then likely to follow.
    private static let busyFraction = 10

    package init(
        loop: EventLoop, table: consuming CacheTable, account: MemoryAccount, seed: PlacementSeed,
        secret: HashSecret, node: UInt16
    ) {
        var random = SystemRandom()
        self.loop = loop
        self.account = account
        self.seed = seed
        let tagsMax = TagStamps.countMax(budget: account.budget, shards: account.shards)
        let tags = TagStamps(countMax: tagsMax, using: &random)
        box = ShardBox(ShardContents(table: table, tags: tags, clock: HybridClock(node: node)))
        leases = RefreshLeases(secret: secret)
    }

    func spareOldKeys(_ isOn: Bool) { box.contents.table.evictor.sparesOldKeys = isOn }

    /// Changes the policy for a full cache.
    func adopt(_ policy: CacheTable.Policy) { box.contents.table.evictor.adopt(policy) }

    /// Milliseconds since 1970.
    package var now: UInt64 { loop.now.milliseconds }

    package var statistics: CacheStatistics {
        var statistics = box.contents.table.statistics
        statistics.tagBytes = box.contents.tags.byteCount
        statistics.leaseBytes = leases.byteCount
        return statistics
    }

    /// The number of entries in the shard, including expired ones that have not been removed yet.
    package var entryCount: Int { box.contents.table.entries }

    /// Returns a new version from the hybrid clock, for a change that happens now.
    package func stamp() -> Version { box.contents.clock.stamp(now: loop.now) }

    /// Like `stamp`, but also above the versions of a clock that was ahead.
    package func stampAboveAll() -> Version { box.contents.stampAboveAll(now: loop.now) }
}

// MARK: - Reading

extension CacheShard {
    /// Passes the entry under `key` to `body` if it is fresh, or stale with `allowStale`. Returns false otherwise.
    package func withEntry(
        _ key: Span<UInt8>, allowStale: Bool = false, isCounted: Bool = true, _ body: (borrowing CacheEntry) -> Void
    ) -> Bool {
        box.contents.withEntry(key, allowStale: allowStale, isCounted: isCounted, now: now, body)
    }

    /// Passes entries to `show` in scan order, starting at `cursor`. See `CacheTable.scan`.
    package func scan(
        from cursor: ScanCursor, of database: DatabaseID = .httpCache, limits: ScanLimits,
        _ show: (borrowing CacheEntry) -> Void
    ) -> ScanCursor? {
        box.contents.scan(from: cursor, of: database, limits: limits, now: now, show)
    }

    /// Picks a random key without counting an access; see `CacheTable.sample`. Returns nil if none was found, which can
    /// happen by chance if most entries have expired.
    package func randomKey(in database: DatabaseID = .httpCache, using generator: inout some RandomNumberGenerator)
        -> [UInt8]?
    {
        var key: [UInt8]?
        _ = box.contents.sample(in: database, now: now, using: &generator) {
            key = [UInt8](span: DatabaseID.name(of: $0.key))
        }
        return key
    }

    /// This shard's statistics for a database. On a standby, which only follows a durable database's log, they count
    /// the keys that it has read from the log so far.
    package func statistics(of database: DatabaseID) -> DatabaseStatistics {
        var generator = SystemRandomNumberGenerator()
        let state = box.contents.table.databases[database]
        let timeLeft = box.contents.table.meanTimeLeft(of: database, now: now, using: &generator)
        return DatabaseStatistics(entries: state.entries, expiring: state.expiring, meanTimeLeft: timeLeft)
    }

    package func entries(of database: DatabaseID) -> Int { box.contents.table.entries(of: database) }
}

// MARK: - Writing

/// The outcome of a put.
package enum ShardPutOutcome: Sendable {
    case stored(Version, isNew: Bool)
    case failed(current: Version?)
    /// The refresh lease that the put relied on is no longer valid.
    case leaseVoid
}

extension CacheShard {
    package func tagID(of tag: Span<UInt8>) -> UInt64 { TagStamps.id(of: tag, seed: seed) }

    /// Stores a value, and ends any refresh lease on the key.
    package func put(
        _ key: Span<UInt8>, _ value: CacheValue, _ metadata: CacheMetadata, condition: CacheCondition
    ) throws(CacheError) -> ShardPutOutcome {
        let outcome = try store(key, value, metadata, condition: condition)
        if case .stored = outcome { endRefreshLease(of: key) }
        return outcome
    }

    func store(
        _ key: Span<UInt8>, _ value: CacheValue, _ metadata: CacheMetadata, condition: CacheCondition
    ) throws(CacheError) -> ShardPutOutcome {
        let outcome = try box.contents.put(key, value, metadata, condition: condition, now: now)
        let version = box.contents.latestVersion
        switch outcome {
        case .created: return .stored(version, isNew: true)
        case .replaced: return .stored(version, isNew: false)
        case .failed(let current): return .failed(current: current)
        }
    }

    /// Checks `condition` against the fresh entry under `key`, or against its absence. To make any change conditional,
    /// call this right before the change, without suspending in between.
    package func check(_ condition: CacheCondition, _ key: Span<UInt8>) -> ConditionOutcome {
        if case .always = condition { return .holds }
        let current = box.contents.facts(of: key, now: now)?.version
        return condition.holds(for: current) ? .holds : .fails(current: current)
    }

    package func touch(_ key: Span<UInt8>, _ deadlines: Deadlines) throws(CacheError) -> Bool {
        guard (box.contents.facts(of: key, now: now)?.kind ?? .bytes) == .bytes else { throw .wrongKind }
        let isThere = try box.contents.touch(key, deadlines, now: now)
        // The client takes the key for gone, so a hidden entry must not come back with its old deadline.
        if !isThere, box.contents.table.hidesUnproven(key) { _ = remove(key) }
        return isThere
    }

    package func increment(
        _ key: Span<UInt8>, by amount: Int64, deadlines: Deadlines
    ) throws(CacheError) -> Int64 {
        let value = try box.contents.increment(key, by: amount, deadlines: deadlines, now: now)
        endRefreshLease(of: key)
        return value
    }

    /// Removes an entry, and voids any refresh lease on the key.
    package func remove(_ key: Span<UInt8>, condition: CacheCondition = .always) -> RemoveOutcome {
        let outcome = box.contents.remove(key, condition: condition, now: now)
        switch outcome {
        case .removed, .absent: voidLease(of: key)
        case .failed: break
        }
        return outcome
    }

    /// Merges the tag invalidations in `excerpt`, which at once voids all older entries with those tags, however many
    /// there are. Also advances the clock, so that later writes are newer than these invalidations.
    package func mergeTags(_ excerpt: TagExcerpt) {
        limitTags()
        box.contents.tags.merge(excerpt)
        let latest = excerpt.stamps.reduce(excerpt.floor) { max($0, $1.time) }
        _ = box.contents.clock.merge(Version(time: latest, node: 0), now: loop.now)
        box.contents.noteVersion(time: latest)
        updateCharge()
    }

    package var tags: TagStamps { box.contents.tags }

    /// Recomputes the limit on tag stamps, because the budget may have changed.
    private func limitTags() {
        box.contents.tags.setLimit(TagStamps.countMax(budget: account.budget, shards: account.shards))
    }

    /// Charges the account for the growth of tag stamps and leases.
    func updateCharge() {
        let growth = box.contents.tags.byteCount + leases.byteCount - bytesCharged
        guard growth != 0 else { return }
        account.charge(growth)
        bytesCharged += growth
    }
}

// MARK: - Maintenance

extension CacheShard {
    /// Starts the timer for expiry, eviction and compaction.
    func startMaintenance() {
        let timer = LoopTimer(loop: loop) { [unowned self] in runMaintenance() }
        timer.start(after: Self.maintenanceInterval)
        maintenanceTimer = timer
    }

    /// Calls `maintenanceWatcher` if maintenance has changed entries, so that replication can pass the changes on.
    func reportMaintenanceChanges() {
        if !box.contents.table.changes.isEmpty { box.maintenanceWatcher?() }
    }

    private func runMaintenance() {
        let expired = box.contents.table.expireSome(now: now, visits: Self.expiryVisits)
        let invalid = box.contents.dropSomeInvalid(visits: Self.expiryVisits)
        let isUnfinished = box.contents.table.maintain(now: now)
        reportMaintenanceChanges()
        newestTime.store(box.contents.newestTime >> 16, ordering: .relaxed)
        if loop.monotonicNow > backupTrees.usedAt + BackupTrees.idleMax { backupTrees = BackupTrees() }
        limitTags()
        let hasFolded = box.contents.tags.foldSome(Self.tagFolds)
        if hasFolded { updateCharge() }
        let isBusy = isUnfinished || hasFolded || max(expired, invalid) * Self.busyFraction > Self.expiryVisits
        if isBusy {
            maintenanceTimer?.start(after: Self.maintenanceSoonInterval)
        } else {
            maintenanceTimer?.start(onGrid: Self.maintenanceInterval)
        }
    }
}
