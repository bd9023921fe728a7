import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// Commands about all keys, for a script that reaches the whole database. Unlike `KeySearch`, it never yields the loop.
struct ScriptSearch {
    let shard: CacheShard
    let database: DatabaseID
    /// Says when the script's time is up. The runner then replaces whatever error the search has thrown.
    let host: any LuaHost

    static let names: Set<String> = ["keys", "scan", "dbsize"]
    private static let stepVisits = 4_096

    func reply(to command: Command, _ words: Arguments) throws(CommandError) -> Reply {
        switch command.name {
        case "keys": try keys(words)
        case "scan": try scan(words)
        case "dbsize": .integer(shard.assumeIsolated { [database] in $0.entries(of: database) })
        default: preconditionFailure("'\(command.name)' is not a search")
        }
    }

    private func keys(_ words: Arguments) throws(CommandError) -> Reply {
        var filter = KeyFilter()
        filter.setPattern(words[1])
        let found = try search(filter, from: .start, count: .max)
        guard found.next == nil else { throw KeyspaceCommands.tooManyKeys }
        return .array(found.names)
    }

    private func scan(_ words: Arguments) throws(CommandError) -> Reply {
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
            guard !host.mustEnd else { throw .scriptKilled }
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
        throw .scriptKilled
    }
}
