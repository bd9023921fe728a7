import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// KEYS and SCAN for a script whose loop holds the whole database. Unlike `KeySearch`, it never yields the loop.
struct ScriptSearch {
    let shard: CacheShard
    let database: DatabaseID
    /// Says when the script's time is up.
    let host: any LuaHost

    private static let stepVisits = 4_096

    func keys(_ words: Arguments) throws(CommandError) -> Reply {
        var filter = KeyFilter()
        filter.setPattern(words[1])
        let found = try search(filter, from: .start, count: .max)
        guard found.next == nil else { throw KeyspaceCommands.tooManyKeys }
        return .array(found.names)
    }

    func scan(_ words: Arguments) throws(CommandError) -> Reply {
        let request = try ScanRequest(words, loops: 1)
        let found = try search(request.filter, from: request.position.cursor, count: request.count)
        let cursor = found.next.map { KeyspacePosition(loop: 0, cursor: $0).scanCursor } ?? 0
        return .array([.text(String(cursor)), .array(found.names)])
    }

    private func search(
        _ filter: KeyFilter, from start: ScanCursor, count: Int
    ) throws(CommandError) -> (names: [Reply], next: ScanCursor?) {
        var names: [Reply] = []
        var (next, shown, bytes) = (Optional(start), 0, 0)
        while let cursor = next, shown < count, bytes < KeyspaceCommands.keysBytesMax {
            guard !host.mustEnd else { throw .scriptTooLong }
            let limits = ScanLimits(entries: min(count - shown, WalkWork.entriesMax), visits: Self.stepVisits)
            let step = shard.assumeIsolated { [database] in
                KeyspaceWalk.scan($0, database, filter, from: cursor, limits)
            }
            (next, shown) = (step.next, shown + step.findings.shown)
            for row in step.findings.rows {
                if !row.isDecided, try !matches(row.key, filter) { continue }
                names.append(.bytes(row.key))
                bytes += row.key.count + WalkRow.overhead
            }
        }
        return (names, next)
    }

    private func matches(_ name: [UInt8], _ filter: KeyFilter) throws(CommandError) -> Bool {
        var attempt = GlobPattern.Attempt()
        while !host.mustEnd {
            var work = KeyspaceWalk.compareMax
            if let isMatch = filter.matches(name.span, &attempt, work: &work) { return isMatch }
        }
        throw .scriptTooLong
    }

}
