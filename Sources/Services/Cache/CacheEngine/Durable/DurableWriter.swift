import Cluster
import Reactor
import Replication

/// Splits the records of one primary's epoch into appends to the log, and compacts the log at the same time. The log
/// has a *base*, a copy of all keys, and a *tail*, the changes made since. Compaction writes a new base once the tail
/// outgrows the old base and a third of the log is garbage, or most of the base's keys are deleted
/// (durable rule: compaction).
struct DurableWriter {
    private(set) var tail = DurableRecordWriter()
    /// The offset in `tail` after the last record that replies wait for: `awaited <= tail.end`. The records behind it
    /// are stored with the next one that is awaited.
    private(set) var awaited = 0
    private let database: DatabaseID
    private let limits: DurableLimits
    /// The bytes of the log's base and tail, which a load would have to read.
    private var stored: (base: Int, tail: Int)
    /// The offset in `tail` at which the next compaction begins. It is always the end of a record.
    private var cutAt: Int?
    private var compaction: Compaction?
    /// When the stored tail was begun or loaded.
    private var tailSince: MonotonicTime?
    /// The changes of the table's takes up to `take` are in the records up to the offset `end`. See `DirtyKeys`.
    private var mark: (take: UInt64, end: Int)?

    private struct Compaction {
        var base: DurableCompaction
        let start: UInt64
        let tailAtStart: Int
        /// The earliest time at which the new base may replace the old log. Until then, a retried request must be able
        /// to find its outcome in the old records.
        let sealAt: MonotonicTime
        /// The new base may include changes up to this offset in `tail`, so it must not take effect before the log has
        /// stored those changes.
        var tailShown = 0
    }

    init(_ database: DatabaseID, stored: (base: Int, tail: Int), _ limits: DurableLimits) {
        self.database = database
        self.stored = stored
        self.limits = limits
    }

    var isCompacting: Bool { compaction != nil }

    mutating func add(_ entries: [ReplicaEntry], cachedReply: CachedReply?, isAwaited: Bool) {
        tail.add(entries, cachedReply: cachedReply)
        if isAwaited || tail.end - awaited > limits.unawaitedBytesMax { awaited = tail.end }
    }

    /// Replaces the log with a copy of the keys of `source`, which takes effect as soon as it is written. Never call
    /// this while the database is being served.
    mutating func startOver(from source: DatabaseID, after state: DurableLogState) {
        compaction = Compaction(
            base: DurableCompaction(of: source), start: state.last + 1, tailAtStart: 0, sealAt: .zero)
    }

    /// Builds the next write to the log. Returns nil if there is nothing to store and no compaction work to do.
    ///
    /// - Parameter tailRoom: the bytes of disk that the tail should take at most.
    mutating func nextAppend(
        after state: DurableLogState, _ table: borrowing CacheTable, tailRoom: Int = .max, now: MonotonicTime
    ) -> DurableAppend? {
        var append = DurableAppend(epoch: state.epoch, number: state.last + 1)
        append.size = table.size(of: database)
        if let bytes = limits.fixedKeyBytes { append.size.bytes = append.size.keys * bytes }
        tailSince = tailSince ?? now
        if compaction == nil, cutAt == nil, isWasteful(append.size, tailRoom: tailRoom, now: now) { cutAt = tail.end }
        if cutAt == tail.taken {
            cutAt = nil
            tailSince = now
            compaction = Compaction(
                base: DurableCompaction(of: database), start: append.number, tailAtStart: tail.taken,
                sealAt: now + limits.outcomeTime)
        }
        if tail.taken < awaited || cutAt != nil || compaction != nil {
            append.tail = tail.takeChunk(max: min(limits.chunkBytes, (cutAt ?? .max) - tail.taken))
        }
        stored.tail += append.tail.count
        // Under a backlog the mark stays until the log has reached it. One that kept moving would never be reached.
        if mark == nil || tail.taken >= awaited { mark = (table.pending.takes, awaited) }
        // Keys that a flush has yet to drop would come back with the new base.
        let isCopying = compaction?.base.isDone == false && !table.isFlushing(database)
        if isCopying {
            append.base = compaction?.base.takeChunk(bytesMax: limits.chunkBytes, from: table) ?? []
            compaction?.tailShown = tail.end
        }
        if let done = compaction, done.base.isDone, tail.taken >= done.tailShown, now >= done.sealAt {
            append.seals = done.start
            compaction = nil
            stored = (done.base.byteCount, tail.taken - done.tailAtStart)
        }
        let isNews = !append.tail.isEmpty || append.seals != nil || append.size.keys != state.size.keys
        return isNews || isCopying || state.hasGarbage ? append : nil
    }

    /// Call it when the log has confirmed the latest append. Returns the last take that is now known to be stored.
    mutating func confirmTake() -> UInt64? {
        guard let (take, end) = mark, end <= tail.taken else { return nil }
        mark = nil
        return take
    }

    /// Whether the log needs compacting. A long tail of new keys does not, since a new base would be just as long.
    private func isWasteful(_ size: DurableSize, tailRoom: Int, now: MonotonicTime) -> Bool {
        let isYoung = now < (tailSince ?? now) + limits.youngTailTime
        let youngBytes = isYoung ? min(limits.youngTailBytesMin, tailRoom) : 0
        let hasLongTail = stored.tail > max(youngBytes, limits.tailBytesMin, stored.base)
        let hasGarbage = stored.base + stored.tail > size.bytes + size.bytes / 2
        let isBaseMostlyDeleted = stored.base > limits.tailBytesMin + 4 * size.bytes
        return (hasLongTail && hasGarbage) || isBaseMostlyDeleted
    }
}

/// The limits of a durable database.
package struct DurableLimits {
    package var chunkBytes = DurableChunk.bytesMax
    /// The log's tail must exceed this many bytes before its length triggers a compaction.
    package var tailBytesMin = 4 << 20
    /// The same during its first `youngTailTime`, so that a busy database does not keep copying its keys. A short disk
    /// lowers it.
    package var youngTailBytesMin = 64 << 20
    var youngTailTime = Interval.minutes(1)
    /// With this many bytes of unsent records and held replies, further requests wait.
    package var backlogBytesMax = 16 << 20
    /// The most bytes of records that may wait for a later sync, because no reply needs them.
    var unawaitedBytesMax = 64 << 10
    /// How long a write's outcome is remembered. It exceeds the retry period, with a margin for clock differences.
    var outcomeTime = ForwardDeadline.changeTimeMax + .seconds(2)
    /// How long a primary in a cluster repeats calls that time out. Its clients wait no longer.
    var patience = ForwardDeadline.patience
    /// How long records may go unstored before no further change begins (durable rule: silence).
    var silenceTime = Interval.seconds(1)
    /// The backoff after a failed call.
    var restTime = Interval.milliseconds(100)
    /// If there may be another primary, a node claims the log only after the log has been reachable for this long.
    var rivalTime = ReplicationSettings().informTime
    /// A node reports trouble once it has been unable to claim the log of a needed database for this long.
    var troubleTime = Interval.seconds(3)
    /// A node whose calls to the log have all failed for this long seeks another primary, and takes no offers.
    var loglessTime = Interval.seconds(5)
    /// The polling interval for a log while no requests arrive. `idleLookInterval` applies instead if the node knows of
    /// no never-evicted entries, durable or not.
    var lookInterval = Interval.seconds(1)
    var idleLookInterval = Interval.seconds(10)
    /// Both are this many times longer for an empty database, because each poll wakes a job partition. Databases 0 and
    /// 8 are exempt: generated URLs lead there, so they are the likeliest to need a standby soon.
    var emptyLookFactor: UInt64 = 2
    /// The longest that a node declines to become the primary while its standby copy is still loading. It does not wait
    /// for a database smaller than `coldBytesMin`.
    var coldTimeMax = Interval.minutes(1)
    var coldBytesMin = 4 << 20
    /// The longest that such a standby waits for its node's copy of the log, before it reads the leader's.
    var ownCopyTimeMax = Interval.minutes(5)
    /// The most keys that are dropped in one turn of the loop when the database is unloaded or flushed.
    package var dropKeysMax = 16_384
    /// Each key counts as this many bytes, in place of its memory. The simulator needs that, because the real figure
    /// depends on the sizes of malloc's blocks, and a seed must always give the same run.
    package var fixedKeyBytes: Int?

    package init() {}
}
