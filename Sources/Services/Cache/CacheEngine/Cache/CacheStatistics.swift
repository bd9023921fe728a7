/// Counters since the table was created. `entries`, `expiring` and the memory figures are current values.
package struct CacheStatistics: Equatable, Sendable {
    package internal(set) var entries = 0
    /// The number of entries with a deadline.
    package internal(set) var expiring = 0
    package internal(set) var use = MemoryUse()
    /// The memory used by the shard's tag stamps.
    package internal(set) var tagBytes = 0
    /// The memory used by the shard's refresh leases.
    package internal(set) var leaseBytes = 0
    /// The number of times that `get` found a fresh value.
    package internal(set) var hits: UInt64 = 0
    package internal(set) var misses: UInt64 = 0
    /// Stale values served to readers that accept them.
    package internal(set) var staleHits: UInt64 = 0
    package internal(set) var evictedFromSmall: UInt64 = 0
    package internal(set) var evictedFromMain: UInt64 = 0
    package internal(set) var expired: UInt64 = 0
    package internal(set) var invalidated: UInt64 = 0
    /// Puts refused for lack of room.
    package internal(set) var refused: UInt64 = 0
    package internal(set) var evacuatedPages: UInt64 = 0
    package internal(set) var evacuatedRecords: UInt64 = 0
    /// Slots moved while resizing indexes.
    package internal(set) var indexMoves: UInt64 = 0
}
