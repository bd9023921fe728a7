package import Cluster

/// Tracks the commands of one script or transaction. Memory is checked before the work begins, so that work that has
/// begun can finish:
///
/// 1. The first write is checked against the memory limits by its size, like a standalone command.
/// 2. Later writes are refused by a limit that was already exceeded when the batch began. Otherwise a producer whose
///    script first increments a counter and then adds data would never be stopped.
/// 3. Once the batch has removed a key or changed a structure, only the ceiling applies. Otherwise DEL followed by HSET
///    would lose the hash, and a full queue could not be drained, since a worker's script takes a job and then stores
///    its lock.
/// 4. If `Limits.ceiling` was not exceeded at the start, `MemoryLimits.ceiling` stops only a batch that has itself
///    taken more than one `overdraft`. A small batch finishes even if the budget was just lowered, or copies filled the
///    node.
package final class WriteBatch {
    package struct Limits: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// The limit on never-evicted entries, `MemoryLimits.neverEvictedMax`.
        package static let neverEvictedShare = Limits(rawValue: 1 << 0)
        /// The memory budget, plus the allowed excess (5 %) if eviction is on. A batch can start with this limit
        /// exceeded only if eviction is off.
        package static let budget = Limits(rawValue: 1 << 1)
        /// `MemoryLimits.ceiling`, while eviction is off, cannot help or is outrun. Nothing lifts it.
        package static let ceiling = Limits(rawValue: 1 << 2)
    }

    /// The nesting depth, since scripts can run inside transactions. Zero if no batch is running.
    private var depth = 0
    private var exceededAtStart: Limits = []
    private var hasChanged = false
    /// The bytes that the running batch has taken while memory was short.
    private var takenBytes = 0
    /// Successful writes of any kind in the running batch.
    package private(set) var writeCount = 0
    /// The running script has the flag `allow-oom`.
    package var allowsOOM = false
    /// Whether a later command of the batch could be refused by a limit that is already exceeded.
    package var isHeadedForLimit = false
    /// The database to name if `refusesAdditions`. See `MemoryAccount.largeDatabase`.
    package private(set) var largeDatabase: DatabaseID?

    /// Whether any write of the batch has succeeded. From then on, low disk space does not stop the batch.
    package var hasWritten: Bool { writeCount > 0 }

    /// Whether the usual memory limits no longer apply to the batch, which leaves only `MemoryLimits.ceiling`.
    package var isLifted: Bool { hasChanged || allowsOOM }

    /// The limits that would refuse a write even after others have succeeded.
    package var exceeded: Limits { isLifted ? exceededAtStart.intersection(.ceiling) : exceededAtStart }

    /// Whether commands that add data must be refused even if they fit, because a later command would hit a limit and
    /// the batch could not finish.
    package var refusesAdditions: Bool { isHeadedForLimit && !hasChanged }

    func begin(exceeded: Limits, largeDatabase: DatabaseID? = nil) {
        depth += 1
        guard depth == 1 else { return }
        exceededAtStart = exceeded
        self.largeDatabase = largeDatabase
    }

    func end() {
        depth -= 1
        guard depth == 0 else { return }
        exceededAtStart = []
        hasChanged = false
        takenBytes = 0
        writeCount = 0
        isHeadedForLimit = false
    }

    /// Whether `limit` applies to the next write.
    func enforces(_ limit: Limits) -> Bool { !isLifted && (!hasWritten || exceededAtStart.contains(limit)) }

    /// The most bytes that the node may be using after the next write, which takes `bytes`.
    func usedMax(taking bytes: Int, _ limits: MemoryLimits, evicts: Bool) -> Int {
        if enforces(.budget) { return evicts ? limits.limit : limits.budget }
        let mayFinish = hasWritten && !exceededAtStart.contains(.ceiling) && takenBytes + bytes <= limits.overdraft
        return mayFinish ? .max : limits.ceiling
    }

    /// Counts the bytes of a write that `usedMax` has allowed.
    func noteTaken(_ bytes: Int) {
        if depth > 0 { takenBytes += bytes }
    }

    /// Records that a key was removed or a structure changed, which lifts the usual memory limits for the rest of the
    /// batch.
    func noteChange() {
        hasChanged = depth > 0
        noteWrite()
    }

    /// Counts a successful write. Unlike `noteChange` it lifts no limit, because writing a string or a deadline frees
    /// no memory.
    @inline(__always)
    func noteWrite() {
        if depth > 0 { writeCount += 1 }
    }
}
