import Cluster

/// Whether a node has the memory to serve a durable database, or to keep a standby of it (durable rule: fitness).
///
/// The measure is `MemoryAccount.neverEvictedAtRest`. What is loaded at this moment would be no measure: a full node
/// that hands a database over drops its keys, would find that it has room, and would take the database back.
struct DurableMemory {
    /// Above `MemoryLimits.neverEvictedWarning`.
    private(set) var isTight = false
    /// Set above `neverEvictedExcess`, or at a primary above `neverEvictedFull`. It lasts while `isTight`, so that the
    /// role does not return to a node that is about to refuse writes again.
    private(set) var isFull = false
    /// Above `neverEvictedExcess` right now.
    private(set) var isOverfull = false
    /// Set above `neverEvictedExcess`. It lasts down to `neverEvictedMax`, so that a database near the limit is not
    /// loaded again and again.
    private(set) var forbidsStandby = false
    /// This database's part of `neverEvictedAtRest`.
    private var bytesCounted = 0

    mutating func reconcile(_ size: DurableSize, of database: DatabaseID, in account: MemoryAccount, hasRole: Bool) {
        let bytes = size.bytes + size.keys * MemoryLimits.neverEvictedIndexBytes
        if bytes != bytesCounted { account.keepLogged(bytes - bytesCounted, of: database) }
        bytesCounted = bytes

        let neverEvicted = account.neverEvictedAtRest
        let limits = account.limits
        isTight = neverEvicted > limits.neverEvictedWarning
        isOverfull = neverEvicted > limits.neverEvictedExcess
        isFull = isTight && (isFull || isOverfull || (hasRole && neverEvicted > limits.neverEvictedFull))
        forbidsStandby = isOverfull || (forbidsStandby && neverEvicted > limits.neverEvictedMax)
    }
}
