import Cluster

/// Whether a node has the memory to serve a durable database, or to keep a standby of it (durable rule: fitness).
///
/// The measure is `MemoryAccount.keptAtRest`. What is loaded at this moment would be no measure: a full node that hands
/// a database over drops its keys, would find that it has room, and would take the database back.
struct DurableMemory {
    /// Above `MemoryLimits.keptWarning`.
    private(set) var isTight = false
    /// Set above `keptExcess`, or at a primary above `keptFull`. It lasts while `isTight`, so that the role does not
    /// return to a node that is about to refuse writes again.
    private(set) var isFull = false
    /// Above `keptExcess` right now.
    private(set) var isOverfull = false
    /// Set above `keptExcess`. It lasts down to `keptMax`, so that a database near the limit is not loaded again and
    /// again.
    private(set) var forbidsStandby = false
    /// This database's part of `keptAtRest`.
    private var bytesCounted = 0

    mutating func reconcile(_ size: DurableSize, of database: DatabaseID, in account: MemoryAccount, hasRole: Bool) {
        let bytes = size.bytes + size.keys * MemoryLimits.keptIndexBytes
        if bytes != bytesCounted { account.keepLogged(bytes - bytesCounted, of: database) }
        bytesCounted = bytes

        let kept = account.keptAtRest
        let limits = account.limits
        isTight = kept > limits.keptWarning
        isOverfull = kept > limits.keptExcess
        isFull = isTight && (isFull || isOverfull || (hasRole && kept > limits.keptFull))
        forbidsStandby = isOverfull || (forbidsStandby && kept > limits.keptMax)
    }
}
