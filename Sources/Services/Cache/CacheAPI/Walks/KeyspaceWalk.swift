package import CacheEngine
package import Cluster
import Host
import Reactor

/// Where a walk over all entries goes on: of one over the loops of this node, on which of them and where in its table;
/// of one over the cluster, in which partition, with the loop zero.
package struct KeyspacePosition: Equatable, Sendable {
    package let loop: Int
    package var cursor: ScanCursor

    package init(loop: Int, cursor: ScanCursor) {
        self.loop = loop
        self.cursor = cursor
    }

    static let start = KeyspacePosition(loop: 0, cursor: .start)
}

/// A walk over the entries of all loops, one loop after the other: of a node that has no others.
///
/// A step is one visit to the loop that has the next entries, bounded in what it looks at; its caller decides from what
/// it brought whether there is another. Between two steps the loops do what else waits for them, so that a walk over
/// millions of entries stalls nobody. An entry that is there from the first step to the last is shown exactly once
/// (`CacheTable.scan`).
package struct KeyspaceWalk: EntryWalk {
    package private(set) var position: KeyspacePosition? = .start
    package private(set) var stepCount = 0
    private let shards: [CacheShard]
    private let database: DatabaseID

    /// Slots of indexes and empty partitions that a step looks at: some ten microseconds.
    private static let stepVisits = 4_096
    /// Bytes compared with a pattern in one step: a few hundred microseconds.
    package static let compareMax = 100_000
    /// Entries shown in one step: 128 keys at their longest are 4 MiB to copy.
    private static let entriesMax = 128

    init(_ node: NodeContext, in database: DatabaseID) {
        shards = node.cache.shards
        self.database = database
    }

    package mutating func step(_ filter: KeyFilter, _ limits: WalkLimits) async throws(WalkFault) -> WalkFindings {
        if stepCount > 0 { await Task.yield() }
        guard let position else { preconditionFailure("a step behind the end") }
        stepCount += 1
        let limits = ScanLimits(entries: min(limits.rows, limits.entries, Self.entriesMax), visits: Self.stepVisits)
        let (found, next) = await Self.scan(shards[position.loop], database, filter, from: position.cursor, limits)
        advance(to: next)
        return found
    }

    /// The part of a step that runs on the loop of the entries.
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
