/// The thresholds that derive from the cache's memory budget. A *pressure* is a percentage of the budget; all other
/// thresholds are in bytes.
///
///     of the budget   beyond it
///      67 %           of never-evicted entries, a large database stops        `neverEvictedMaxOfLarge`
///      70 %           of such entries, all but databases 8 to 15 stop          `neverEvictedMaxOfSmall`
///      73 %           of never-evicted entries, a primary seeks a relief      `neverEvictedFull`
///      75 %           never-evicted entries get no additions                   `neverEvictedMax`
///      77 %           of such entries, a node declines durable databases      `neverEvictedExcess`
///      90 %           copies forward some reads                                `samplingPressure`
///     100 %           entries are evicted, or writes refused                   `budget`
///     103 %           a node evicts without waiting for other primaries        `deferralMax`
///     105 %           new work is refused                                      `limit`
///     110 %           large work is stopped halfway, and copies are given up   `ceiling`, `pressureMax`
///     125 %           a snapshot's never-evicted entries are skipped           `loadingMax`
package struct MemoryLimits: Sendable {
    package let budget: Int

    /// Above this pressure, eviction is near, so a copy forwards some of its reads to show the primary which keys are
    /// in use.
    static let samplingPressure: UInt8 = 90
    /// When a follower reports a pressure above this, its primaries evict on its behalf, because only primaries evict
    /// (cache rule: eviction).
    static let fullPressure: UInt8 = 100
    /// A node that stays above this pressure for a second gives up its largest copies of other primaries' partitions
    /// (cache rule: eviction).
    static let pressureMax: UInt8 = 110
    /// The node's status shows a warning once never-evicted entries exceed this percentage of `neverEvictedMax`.
    package static let neverEvictedWarningPercent = 90

    /// The bytes charged per never-evicted entry for its two index slots. Without this charge, many tiny keys would
    /// crowd out the cache.
    static let neverEvictedIndexBytes = 23

    private static let overdraftFraction = 20
    /// Even a small budget may be exceeded by this many bytes, so that a few more pages can be allocated.
    private static let overdraftMin = 4 * CacheArena.pageBytes

    package init(budget: Int) { self.budget = budget }

    /// The largest budget whose `limit` fits into `bytes`.
    static func budgetMax(within bytes: Int) -> Int { bytes / (overdraftFraction + 1) * overdraftFraction }

    /// The cache evicts entries to make room for incoming request bodies, up to this many bytes in total. A body may
    /// exceed this limit if no other is arriving.
    var arrivingMax: Int { budget / 4 }

    /// The most bytes that never-evicted entries may use, so that the rest of the budget can still work as a cache.
    package var neverEvictedMax: Int { percent(75) }

    /// The same for additions to a database other than 8 to 15 that has this many bytes of such entries itself. People
    /// cache in any database, and one that does must not starve the queues and sessions in the others.
    package func neverEvictedMax(ofDatabaseWith bytes: Int) -> Int {
        bytes > largeAbove ? neverEvictedMaxOfLarge : neverEvictedMaxOfSmall
    }

    package var neverEvictedMaxOfLarge: Int { budget / 3 * 2 }
    var neverEvictedMaxOfSmall: Int { percent(70) }
    /// A database with more never-evicted entries than this is *large*.
    var largeAbove: Int { budget / 4 }

    /// A primary with more never-evicted entries than this offers its durable databases to nodes with room.
    var neverEvictedFull: Int { percent(73) }

    /// Only a node with less memory than its peers is likely to have more never-evicted entries than this. The margin
    /// keeps roles in place when equal nodes fill up together.
    var neverEvictedExcess: Int { percent(77) }

    package var neverEvictedWarning: Int { neverEvictedMax / 100 * Self.neverEvictedWarningPercent }
    package var neverEvictedWarningOfLarge: Int { neverEvictedMaxOfLarge / 100 * Self.neverEvictedWarningPercent }

    /// If never-evicted entries and message bodies use more bytes than this, eviction cannot free enough memory.
    var unevictableMax: Int { percent(85) }

    var deferralMax: Int { budget + overdraft * 3 / 5 }

    package var limit: Int { budget + overdraft }

    /// The last memory limit for a script or transaction; see `WriteBatch`. Above it, the node starts giving up its
    /// copies of partitions.
    package var ceiling: Int { budget + 2 * overdraft }

    var loadingMax: Int { percent(125) }

    /// `used` as a percentage of the budget, capped at 255.
    func pressure(of used: Int) -> UInt8 { UInt8(clamping: used / max(percent(1), 1)) }

    /// The distance between `budget`, `limit` and `ceiling`.
    var overdraft: Int { max(budget / Self.overdraftFraction, Self.overdraftMin) }

    private func percent(_ count: Int) -> Int { budget / 100 * count }
}
