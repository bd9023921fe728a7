import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands
import Web

/// Commands about all keys, for a script or a transaction that reaches the whole database. Unlike `KeySearch`, it never
/// yields the loop.
struct ScriptSearch {
    /// The shards that hold the database, in loop order.
    let shards: [CacheShard]
    let database: DatabaseID
    var permitted: NamePatterns?
    /// Says when the time is up. The search then throws `scriptKilled`, which its caller replaces.
    let mustEnd: () -> Bool

    enum Kind { case keys, scan, size }

    private static let stepVisits = 4_096

    func reply(to kind: Kind, _ words: Arguments) throws(CommandError) -> Reply {
        switch kind {
        case .keys: try keys(words)
        case .scan: try scan(words)
        case .size:
            .integer(
                shards.reduce(0) { sum, shard in sum + shard.assumeIsolated { [database] in $0.entries(of: database) } }
            )
        }
    }

    /// Nil only if the database has no keys.
    func firstKey() throws(CommandError) -> Reply? {
        var position = Optional(KeyspacePosition(loop: 0, cursor: .start))
        while let start = position {
            let found = try search(KeyFilter(), from: start, count: 1)
            if let name = found.names.first { return name }
            position = found.next
        }
        return nil
    }

    private func keys(_ words: Arguments) throws(CommandError) -> Reply {
        var filter = KeyFilter()
        filter.setPattern(words[1])
        let found = try search(filter, from: KeyspacePosition(loop: 0, cursor: .start), count: .max)
        guard found.next == nil else { throw KeyspaceCommands.tooManyKeys }
        return .array(found.names)
    }

    private func scan(_ words: Arguments) throws(CommandError) -> Reply {
        let request = try ScanRequest(words, loops: shards.count)
        let found = try search(request.filter, from: request.position, count: request.count)
        let cursor = found.next?.scanCursor ?? 0
        return .array([.text(String(cursor)), .array(found.names)])
    }

    private func search(
        _ filter: KeyFilter, from start: KeyspacePosition, count: Int
    ) throws(CommandError) -> (names: [Reply], next: KeyspacePosition?) {
        var filter = filter
        filter.permitted = permitted
        var names: [Reply] = []
        var next = Optional(start)
        var shown = 0
        var bytes = 0
        while let position = next, shown < count, bytes < KeyspaceCommands.keysBytesMax {
            guard !mustEnd() else { throw .scriptKilled }
            let limits = ScanLimits(entries: min(count - shown, WalkWork.entriesMax), visits: Self.stepVisits)
            let step = shards[position.loop].assumeIsolated { [database, filter] shard in
                guard let partition = database.partition else {
                    return KeyspaceWalk.scan(shard, database, filter, from: position.cursor, limits)
                }
                return WalkWork.scan(
                    shard, database, in: partition, filter, from: position.cursor, entriesMax: limits.entries)
            }
            let following =
                position.loop + 1 < shards.count ? KeyspacePosition(loop: position.loop + 1, cursor: .start) : nil
            next = step.next.map { KeyspacePosition(loop: position.loop, cursor: $0) } ?? following
            shown += step.findings.shown
            for row in step.findings.rows {
                if !row.isDecided, try !matches(row.key, filter) { continue }
                row.append(to: &names)
                bytes += row.key.count + WalkRow.overhead
            }
        }
        return (names, next)
    }

    private func matches(_ name: [UInt8], _ filter: KeyFilter) throws(CommandError) -> Bool {
        var attempt = GlobPattern.Attempt()
        while !mustEnd() {
            var work = KeyspaceWalk.compareMax
            if let isMatch = filter.matches(name.span, &attempt, work: &work) { return isMatch }
        }
        throw .scriptKilled
    }
}
