package import Reactor

package struct JobStoreSettings: Hashable, Sendable {
    /// The default for queues that have no retention of their own (`jobs.retention`).
    package var retention = JobRetention()
    /// Free disk below which enqueues are refused while settling goes on (`jobs.diskReserve`).
    package var diskReserve = 256 << 20
    /// Pages of this partition's file that are kept in memory: its share of `jobs.memory`.
    package var cacheBytes = 8 << 20
    /// The maximum file size. If nil, only the disk limits it.
    package var bytesMax: Int?
    /// A store in memory takes no new jobs beyond this size. Its logs do not count, because `cache.memory` limits them.
    package static let bytesInMemoryMax = 64 << 20
    /// No lease ends for this long after an election, or an outage would run every job twice (job rule: grace period).
    package var leaseGrace = Interval.seconds(10)
    /// `jobs.payloadMax`.
    package var payloadMax = 1 << 20
    /// The partitions that share the disk.
    package var filesOpen = 1
    /// The latest rules that all nodes can read. Only a leader acts on this, and never the machine
    /// (job rule: upgrade gates).
    package var readableVersion = MachineVersion.latest

    /// Requests that may wait for an answer: beyond that they are refused as `busy`.
    package static let waitingMax = 100_000

    package init() {}
}

/// Counters since the store was opened, and current sizes.
package struct JobStoreStatistics: Hashable, Sendable {
    /// Transactions that changed something, each with one sync.
    package var commits = 0
    /// Includes the write-ahead log.
    package var fileBytes = 0
    /// Why there is no room for new jobs, or nil if there is room.
    package var shortage: String?
    /// Free disk space. Nil if the system does not report it, or the store is in memory.
    package var freeBytes: Int?
    /// Free pages of the file, as of the last second.
    package var spareBytes = 0
    /// See `RedoCore.noteCommit`.
    var allowsRedoLog = false

    package init() {}

    /// Nil if the free space is unknown.
    package func room(above reserve: Int) -> JobDiskSpace? {
        guard let freeBytes else { return nil }
        // `spareBytes` can be a second old, so only a shortage gives zero.
        return JobDiskSpace(
            fileBytes: fileBytes, headroom: shortage == nil ? max(1, freeBytes + spareBytes - reserve) : 0)
    }

    /// Whether durable databases of this total size may grow. Emptying them takes room too: pops are logged, and a
    /// compaction writes a second copy before the first goes.
    package func hasRoom(forDatabasesOf bytes: Int, reserve: Int) -> Bool {
        shortage == nil && freeBytes.map { $0 + spareBytes >= reserve + 2 * bytes } ?? true
    }
}
