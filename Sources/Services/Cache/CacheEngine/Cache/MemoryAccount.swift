package import Cluster
import Reactor
import Synchronization

/// The byte budget of a node's cache, shared by its shards and by the bodies of requests in flight.
///
/// Everything that grows with use is charged: pages, index tables, fingerprints of evicted keys, digests and blobs. A
/// blob is charged for its whole lifetime, so a value that a slow client is still reading counts even after the table
/// has dropped it.
package final class MemoryAccount: MemoryBudget {
    /// How long room is held for a refused request, in milliseconds: twice the `Retry-After` that the client gets.
    private static let wantedFor: UInt64 = 2_000
    /// For a refused request body, shards free at most this multiple of the bytes received so far. Otherwise a client
    /// could evict entries just by announcing a large body.
    private static let wantedFactor = 8

    package let shards: Int
    /// Counts the bytes of replies that did not fit in the budget but could not be dropped. They are not included in
    /// `used`, because one large reply could then make the node give up its copies of partitions.
    package let owed = MemoryDebt()
    private let budgetBytes: Atomic<Int>
    private let usedBytes = Atomic<Int>(0)
    /// The part of `usedBytes` that is in tables. The rest belongs to request and reply bodies in flight.
    private let heldBytes = Atomic<Int>(0)
    /// The part of `heldBytes` that belongs to entries that are never evicted.
    private let neverEvictedBytes = Atomic<Int>(0)
    /// The part of `neverEvictedBytes` that is outside the durable databases.
    private let unloggedBytes = Atomic<Int>(0)
    /// The size of the durable databases that other nodes serve. This node may have to take over all of them.
    private let elsewhereBytes = Atomic<Int>(0)
    /// The size of all durable databases according to their logs, whether they are loaded here or not.
    private let loggedBytes = Atomic<Int>(0)
    /// The number of entries that `neverEvictedBytes` and `elsewhereBytes` cover. Both sizes include
    /// `MemoryLimits.neverEvictedIndexBytes` per entry.
    private let neverEvictedEntries = Atomic<Int>(0)
    /// The part of `usedBytes` that clients are still sending.
    private let arrivingBytes = Atomic<Int>(0)
    /// The size of the largest request that was recently refused for lack of memory. Shards make room for it, so that a
    /// retry succeeds.
    private let wantedBytes = Atomic<Int>(0)
    private let wantedUntil = Atomic<UInt64>(0)
    /// The bytes that begun batches have taken above `MemoryLimits.ceiling` since memory use was last seen below it.
    private let overrunBytes = Atomic<Int>(0)
    private let valueBytesMax: Atomic<Int>
    private let treesFreed = Atomic(false)
    /// By `DatabaseID.index`, the size of each durable database.
    private let neverEvictedByDatabase = (0..<DatabaseID.storedCount).map { _ in ByteCount() }
    private let hasMovedFlag = Atomic(false)

    private final class ByteCount: Sendable {
        let value = Atomic<Int>(0)
    }

    package init(budget: Int, shards: Int, valueMax: Int = 64 << 20) {
        precondition(budget >= 0 && shards > 0)
        self.shards = shards
        budgetBytes = Atomic(budget)
        valueBytesMax = Atomic(valueMax)
    }

    /// The budget in bytes. It may change at any time, and shards then shed memory gradually until they fit.
    package var budget: Int {
        get { budgetBytes.load(ordering: .relaxed) }
        set { budgetBytes.store(newValue, ordering: .relaxed) }
    }

    /// The size limit of a value that commands build from smaller ones, in bytes. May change at any time.
    package var valueMax: Int {
        get { valueBytesMax.load(ordering: .relaxed) }
        set { valueBytesMax.store(newValue, ordering: .relaxed) }
    }

    package var used: Int { usedBytes.load(ordering: .relaxed) }

    /// Whether the replies counted in `owed` exceed the budget. If so, work that could add to them must not begin.
    package var owesTooMuch: Bool { owed.bytes > budget }

    func noteTreesFreed() { treesFreed.store(true, ordering: .relaxed) }

    /// Whether a shard has freed much memory of long structures since the last call.
    package func takeTreesFreed() -> Bool { treesFreed.exchange(false, ordering: .relaxed) }

    package var limits: MemoryLimits { MemoryLimits(budget: budget) }

    /// Memory use as a percentage of the budget, capped at 255.
    var pressure: UInt8 { limits.pressure(of: used) }

    /// The memory use that this node reports to its primaries, as a percentage of the budget. It is capped at 100 when
    /// eviction cannot free enough memory, or the primaries would empty the cache in vain.
    var acknowledgedPressure: UInt8 {
        let pressure = pressure
        return pressure <= MemoryLimits.fullPressure || canEvictionHelp ? pressure : MemoryLimits.fullPressure
    }

    /// Whether the node can take `extra` more bytes while it waits for other primaries to evict.
    func mayDeferEviction(extra: Int) -> Bool {
        used + extra + wantedBytes.load(ordering: .relaxed) <= limits.deferralMax && canEvictionHelp
    }

    /// Whether a batch that begins now is held to the ceiling. Many small batches can outrun eviction, so together they
    /// may pass the ceiling by only one overdraft.
    func enforcesCeiling(evicts: Bool) -> Bool {
        let overrun = overrunBytes.load(ordering: .relaxed)
        guard used <= limits.ceiling else { return !evicts || !canEvictionHelp || overrun > limits.overdraft }
        if overrun > 0 { overrunBytes.store(0, ordering: .relaxed) }
        return false
    }

    /// Records that a write was allowed to take `bytes` while memory was short.
    func noteTaken(_ bytes: Int, by batch: WriteBatch) {
        batch.noteTaken(bytes)
        if used + bytes > limits.ceiling { overrunBytes.wrappingAdd(bytes, ordering: .relaxed) }
    }

    private var canEvictionHelp: Bool { neverEvictedBytes.load(ordering: .relaxed) + bodies <= limits.unevictableMax }

    private var bodies: Int { used - heldBytes.load(ordering: .relaxed) }

    /// Reserves memory for a request or reply body, or returns false if it does not fit. Shards do not use this: they
    /// make room first and then call `charge`.
    package func reserve(_ bytes: Int) -> Bool {
        let (_, used) = usedBytes.wrappingAdd(bytes, ordering: .relaxed)
        if used <= limits.limit { return true }
        release(bytes)
        requestRoom(bytes)
        return false
    }

    /// Reserves room for an all-or-nothing write of several entries. Returns false and charges nothing if total use
    /// would exceed `most`, which defaults to the budget minus the room held for a refused request.
    package func reserveRoom(_ bytes: Int, most: Int? = nil) -> Bool {
        let used = usedBytes.wrappingAdd(bytes, ordering: .relaxed).newValue
        if most.map({ used <= $0 }) ?? !isShort(of: 0) { return true }
        release(bytes)
        return false
    }

    package func release(_ bytes: Int) {
        usedBytes.wrappingSubtract(bytes, ordering: .relaxed)
    }

    package var bytesMax: Int { budget }

    package var arriving: Int { arrivingBytes.load(ordering: .relaxed) }

    /// Reserves memory for an incoming request body. Together, such bodies may use `MemoryLimits.arrivingMax`. A lone
    /// body may exceed that share, or a small full cache could never take a large value. Any other body beyond the
    /// share gets only free memory that is not held for a refused request.
    package func reserveArriving(_ bytes: Int, held: Int, expected: Int) -> Bool {
        let arriving = arrivingBytes.wrappingAdd(bytes, ordering: .relaxed).newValue
        let used = usedBytes.wrappingAdd(bytes, ordering: .relaxed).newValue
        let part = limits.arrivingMax
        let isAlone = arriving == held + bytes
        if arriving <= part || isAlone {
            if used <= limits.limit {
                takeWanted(bytes)
                return true
            }
            let allowed = isAlone ? expected : part - (arriving - bytes)
            requestRoom(min(allowed, expected, Self.wantedFactor * (held + bytes)))
        } else if !isShort(of: 0) {
            return true
        }
        noteArrived(bytes)
        release(bytes)
        return false
    }

    package func noteArrived(_ bytes: Int) {
        arrivingBytes.wrappingSubtract(bytes, ordering: .relaxed)
    }

    /// Asks the shards to make room for a refused request of this size, unless it is larger than the whole budget.
    func requestRoom(_ bytes: Int) {
        guard bytes <= budget else { return }
        wantedBytes.max(bytes, ordering: .relaxed)
    }

    /// Reduces the room held for a refused request once its retry, or another request, has used that room. Otherwise
    /// entries would be evicted twice for the same bytes.
    private func takeWanted(_ bytes: Int) {
        let wanted = wantedBytes.load(ordering: .relaxed)
        guard wanted > 0 else { return }
        // If another thread has changed the value meanwhile, keep that thread's value.
        _ = wantedBytes.compareExchange(expected: wanted, desired: max(0, wanted - bytes), ordering: .relaxed)
    }

    /// Stops holding room for a refused request once `wantedFor` milliseconds have passed.
    func forgetWanted(now: UInt64) {
        guard wantedBytes.load(ordering: .relaxed) > 0 else {
            // No room is held, so the next refused request gets the full time.
            return wantedUntil.store(0, ordering: .relaxed)
        }
        let until = wantedUntil.load(ordering: .relaxed)
        if until == 0 {
            wantedUntil.store(now + Self.wantedFor, ordering: .relaxed)
        } else if now >= until {
            wantedBytes.store(0, ordering: .relaxed)
            wantedUntil.store(0, ordering: .relaxed)
        }
    }

    /// Charges bytes to a table, or credits them if negative.
    func charge(_ bytes: Int) {
        usedBytes.wrappingAdd(bytes, ordering: .relaxed)
        heldBytes.wrappingAdd(bytes, ordering: .relaxed)
    }

    /// Records that a table now holds `bytes` that were charged earlier, such as a request body that became a value. A
    /// negative number means that the table has dropped them. Total memory use does not change.
    func adjustHeld(_ bytes: Int) {
        heldBytes.wrappingAdd(bytes, ordering: .relaxed)
    }

    /// Adjusts the size and number of never-evicted entries. `bytes` excludes their index slots. `unlogged` is the
    /// change outside durable databases, and includes them.
    func adjustNeverEvicted(_ bytes: Int, entries: Int, unlogged: Int) {
        unloggedBytes.wrappingAdd(unlogged, ordering: .relaxed)
        neverEvictedBytes.wrappingAdd(bytes + entries * MemoryLimits.neverEvictedIndexBytes, ordering: .relaxed)
        if entries != 0 { neverEvictedEntries.wrappingAdd(entries, ordering: .relaxed) }
    }

    func keepElsewhere(_ bytes: Int, entries: Int) {
        elsewhereBytes.wrappingAdd(bytes + entries * MemoryLimits.neverEvictedIndexBytes, ordering: .relaxed)
        neverEvictedEntries.wrappingAdd(entries, ordering: .relaxed)
    }

    func keepLogged(_ bytes: Int, of database: DatabaseID) {
        loggedBytes.wrappingAdd(bytes, ordering: .relaxed)
        neverEvictedByDatabase[database.index].value.wrappingAdd(bytes, ordering: .relaxed)
    }

    /// The value of `neverEvicted` once loads and drops of durable databases have ended. It does not dip meanwhile.
    var neverEvictedAtRest: Int { unloggedBytes.load(ordering: .relaxed) + loggedBytes.load(ordering: .relaxed) }

    /// The size of all never-evicted entries, including durable databases on other nodes. `neverEvictedMax` limits it.
    package var neverEvicted: Int {
        neverEvictedBytes.load(ordering: .relaxed) + elsewhereBytes.load(ordering: .relaxed)
    }

    func hasRoomToKeep(_ growth: Int, in database: DatabaseID) -> Bool {
        growth <= 0 || neverEvicted + growth <= limits.neverEvictedMaxOfLarge || evictsAll(in: database)
            || neverEvicted + growth <= neverEvictedMax(of: database)
    }

    /// Whether databases 1 to 7 are durable. Until then, the limits are those of the previous release, whose nodes hold
    /// copies of the same entries: only database 0 stops early.
    package var hasMoved: Bool {
        get { hasMovedFlag.load(ordering: .relaxed) }
        set { hasMovedFlag.store(newValue, ordering: .relaxed) }
    }

    /// Whether an entry is exempt from eviction: it is durable, or old data that has yet to move. Until then, a
    /// structure without a deadline in a cache may be a queue.
    @inline(__always)
    func neverEvicts(_ kind: UInt8, expiresAt: UInt64, in database: DatabaseID) -> Bool {
        database.hasOnePartition || (kind != ValueKind.bytes.rawValue && expiresAt == 0 && !hasMoved)
    }

    func neverEvicts(_ kind: ValueKind, _ deadlines: Deadlines, under key: Span<UInt8>) -> Bool {
        neverEvicts(kind.rawValue, expiresAt: deadlines.expiresAt, in: DatabaseID(of: key))
    }

    private func evictsAll(in database: DatabaseID) -> Bool { !database.hasOnePartition && hasMoved }

    /// The value of `neverEvicted` up to which this database takes additions.
    func neverEvictedMax(of database: DatabaseID) -> Int {
        guard hasMoved else { return database == .durableZero ? limits.neverEvictedMaxOfLarge : limits.neverEvictedMax }
        return database.volatileTwin == nil
            ? limits.neverEvictedMax(ofDatabaseWith: neverEvicted(of: database)) : limits.neverEvictedMax
    }

    /// The database to name when `refused` has no room: one that stops early because it is large, if possible itself.
    package func largeDatabase(for refused: DatabaseID) -> DatabaseID? {
        guard hasMoved else { return refused == .durableZero ? refused : nil }
        let large = DatabaseID.allDurable.filter { $0.volatileTwin == nil && neverEvicted(of: $0) > limits.largeAbove }
        return large.contains(refused) ? refused : large.max { neverEvicted(of: $0) < neverEvicted(of: $1) }
    }

    private func neverEvicted(of database: DatabaseID) -> Int {
        neverEvictedByDatabase[database.index].value.load(ordering: .relaxed)
    }

    /// Like `hasRoomToKeep`, for a new entry from a backup. It ignores index memory, because older releases did not
    /// count that and their backups must still fit.
    func hasRoomToRestore(_ growth: Int) -> Bool {
        neverEvicted + growth - (neverEvictedEntries.load(ordering: .relaxed) + 1) * MemoryLimits.neverEvictedIndexBytes
            <= limits.neverEvictedMax
    }

    /// Whether an entry of a snapshot fits. A full cache is saved slightly over its budget, and evictable entries may
    /// come first in the file, so never-evicted entries may load up to 125 % of the budget
    /// (cache rule: snapshot loading). Eviction later brings memory use back within the budget.
    func hasRoomToLoad(_ bytes: Int, isNeverEvicted: Bool) -> Bool {
        isNeverEvicted ? used + bytes <= limits.loadingMax : !isShort(of: bytes)
    }

    /// Whether `extra` more bytes would exceed the budget, or take room that is held for a refused request.
    @inline(__always)
    func isShort(of extra: Int) -> Bool {
        used + extra + wantedBytes.load(ordering: .relaxed) > budget
    }

    /// Whether a shard that holds `held` bytes must free memory before it takes `extra` more. No shard has to while the
    /// node is within its budget. Over the budget, a shard must free memory if it has more than its share of the
    /// evictable bytes. Above `MemoryLimits.limit`, every shard must.
    func mustShed(held: Int, extra: Int) -> Bool {
        guard isShort(of: extra) else { return false }
        let wanted = wantedBytes.load(ordering: .relaxed)
        let shared = budget - bodies - wanted - neverEvictedBytes.load(ordering: .relaxed)
        return (held + extra) * shards > shared || used + extra + wanted > limits.limit
    }
}

/// A table's memory in bytes, by kind of use.
package struct MemoryUse: Equatable, Sendable {
    /// The arena's pages, including their free blocks.
    package internal(set) var pages = 0
    package internal(set) var indexes = 0
    package internal(set) var digests = 0
    package internal(set) var ghosts = 0
    /// Tombstones, in a replicated table.
    package internal(set) var tombstones = 0
    /// Large values that are stored outside their records.
    package internal(set) var blobs = 0
    /// Long structures that are stored outside their records (`StoredTree`).
    package internal(set) var trees = 0
    /// The size of an empty table.
    package internal(set) var fixed = 0

    package var total: Int { pages + indexes + digests + ghosts + tombstones + blobs + trees + fixed }
}
