import Cluster

/// One table's counts, flushes and refusals for each database.
///
/// Invariant: `latestClear` is the latest `clearedAt` of any database. So one comparison tells that nearly every entry
/// was not flushed.
struct DatabaseStates {
    private(set) var latestClear = Version.zero
    private var states = [DatabaseState](repeating: DatabaseState(), count: DatabaseID.storedCount)

    subscript(database: DatabaseID) -> DatabaseState { @inline(__always) get { states[database.index] } }

    /// Entries were added, or removed if negative. An entry that only gains or loses its deadline changes `expiring`.
    @inline(__always)
    mutating func noteChange(in database: DatabaseID, entries: Int, expiring: Int) {
        states[database.index].entries += entries
        states[database.index].expiring += expiring
    }

    /// - Parameter database: nil stands for all that are not durable.
    mutating func noteFlush(of database: DatabaseID?, before version: Version) {
        for index in 0..<DatabaseID.volatileCount where database == nil || database?.index == index {
            states[index].clearedAt = max(states[index].clearedAt, version)
        }
        latestClear = max(latestClear, version)
    }

    /// The durable database of the same number has replaced this one.
    mutating func noteReplaced(_ database: DatabaseID) { states[database.index].refusesGrowth = true }

    mutating func noteDisk(of database: DatabaseID, isShort: Bool) { states[database.index].isDiskShort = isShort }
}

/// One table's state for a database.
struct DatabaseState {
    fileprivate(set) var entries = 0
    /// Entries with a deadline.
    fileprivate(set) var expiring = 0
    /// Entries older than this version have been flushed and count as absent. Set only in a single-node cluster.
    fileprivate(set) var clearedAt = Version.zero
    /// Whether writes that add data are refused. Set once the durable database with the same number has replaced this
    /// in-memory database.
    fileprivate(set) var refusesGrowth = false
    /// Whether the log of this durable database is short of disk space.
    fileprivate(set) var isDiskShort = false
}
