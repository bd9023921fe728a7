package import CacheEngine
package import Cluster
import Host
import Reactor

/// The position at which a walk resumes. A `KeyspaceWalk` names a loop and a cursor in that loop's table. A
/// `ClusterWalk` uses only the cursor, and leaves `loop` at zero.
package struct KeyspacePosition: Equatable, Sendable {
    package let loop: Int
    package var cursor: ScanCursor

    package init(loop: Int, cursor: ScanCursor) {
        self.loop = loop
        self.cursor = cursor
    }

    static let start = KeyspacePosition(loop: 0, cursor: .start)
}

/// Walks the entries of a single-node cluster, one loop after another.
///
/// Each step examines a limited number of entries on one loop, and the caller decides whether to continue. The loops do
/// their other work between steps, so a walk over millions of entries stalls no requests. An entry that exists
/// throughout the walk is shown exactly once (`CacheTable.scan`).
package struct KeyspaceWalk: EntryWalk {
    package private(set) var position: KeyspacePosition? = .start
    package private(set) var stepCount = 0
    private let shards: [CacheShard]
    private let database: DatabaseID

    /// The most index slots and empty partitions that a step visits. That takes tens of microseconds.
    private static let stepVisits = 4_096
    /// The most bytes that one step compares with a pattern. That takes a few hundred microseconds.
    package static let compareMax = 100_000
    /// The most entries that one step examines. Even with the longest keys, a step copies only 4 MiB.
    private static let entriesMax = 128

    init(_ node: NodeContext, in database: DatabaseID) {
        shards = node.cache.shards
        self.database = database
    }

    package mutating func step(_ filter: KeyFilter, _ limits: WalkLimits) async throws(WalkError) -> WalkFindings {
        if stepCount > 0 { await Task.yield() }
        guard let position else { preconditionFailure("a step behind the end") }
        stepCount += 1
        let limits = ScanLimits(entries: min(limits.rows, limits.entries, Self.entriesMax), visits: Self.stepVisits)
        let (found, next) = await Self.scan(shards[position.loop], database, filter, from: position.cursor, limits)
        advance(to: next)
        return found
    }

    /// Scans one shard from `cursor`. This is the part of a step that runs on the shard's own loop.
    package static func scan(
        _ shard: isolated CacheShard, _ database: DatabaseID, _ filter: KeyFilter, from cursor: ScanCursor,
        _ limits: ScanLimits
    ) -> (findings: WalkFindings, next: ScanCursor?) {
        var findings = WalkFindings()
        var work = compareMax
        let next = shard.scan(from: cursor, of: database, limits: limits) { entry in
            findings.shown += 1
            if let row = filter.row(of: entry, 0, work: &work) { findings.rows.append(row) }
        }
        return (findings, next)
    }

    private mutating func advance(to next: ScanCursor?) {
        guard let loop = position?.loop else { preconditionFailure("a step behind the end") }
        if let next {
            position?.cursor = next
        } else {
            position = loop + 1 < shards.count ? KeyspacePosition(loop: loop + 1, cursor: .start) : nil
        }
    }
}
