import CacheAPI
import Reactor
import RedisCommands

/// Looks for keys: what SCAN and KEYS have in common.
///
/// Keys are compared where they are, up to so much work a step; those that are not decided by then, which takes long
/// keys and a hostile pattern, are compared at home, in pieces.
struct KeySearch {
    /// When a search ends before all is looked at.
    struct Limits {
        /// Entries looked at, matching or not.
        var entries = Int.max
        var steps = Int.max
        /// Bytes of the keys found and of what keeps them.
        let bytes: Int
    }

    private(set) var keys: [Reply] = []
    private(set) var byteCount = 0
    /// Where to go on; nil: all was looked at.
    let position: KeyspacePosition?

    init(_ walk: any EntryWalk, _ filter: KeyFilter, _ limits: Limits) async throws(WalkFault) {
        var walk = walk
        var shown = 0
        while walk.position != nil, shown < limits.entries, walk.stepCount < limits.steps, byteCount < limits.bytes {
            let findings = try await walk.step(filter, WalkLimits(entries: limits.entries - shown))
            shown += findings.shown
            var work = KeyspaceWalk.compareMax
            for row in findings.rows {
                if !row.isDecided, await !Self.matches(row.key, filter, work: &work) { continue }
                row.append(to: &keys)
                byteCount += row.key.count + WalkRow.overhead
            }
        }
        position = walk.position
    }

    private static func matches(_ name: [UInt8], _ filter: KeyFilter, work: inout Int) async -> Bool {
        var attempt = GlobPattern.Attempt()
        while true {
            if let isMatch = filter.matches(name.span, &attempt, work: &work) { return isMatch }
            await Task.yield()
            work = KeyspaceWalk.compareMax
        }
    }
}

extension WalkRow {
    /// The key, and after Upstash's `WITHTYPE` its type.
    func append(to replies: inout [Reply]) {
        replies.append(.bytes(key))
        if let typeName { replies.append(.text(typeName.description)) }
    }
}
