import CacheAPI
import Reactor
import RedisCommands

/// The key search that SCAN and KEYS share.
///
/// Keys are matched where they are stored, with a work limit per step. Any that remain undecided, which takes long keys
/// and a hostile pattern, are matched in slices on the caller's loop.
struct KeySearch {
    /// Limits that end a search early.
    struct Limits {
        /// Entries looked at, matching or not.
        var entries = Int.max
        var steps = Int.max
        /// The size of the keys found, in bytes, including overhead.
        let bytes: Int
    }

    private(set) var keys: [Reply] = []
    private(set) var byteCount = 0
    /// Where to resume, or nil if the search is complete.
    let position: KeyspacePosition?

    init(_ walk: any EntryWalk, _ filter: KeyFilter, _ limits: Limits) async throws(WalkError) {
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
    /// Appends the key, and also its type for Upstash's `WITHTYPE`.
    func append(to replies: inout [Reply]) {
        replies.append(.bytes(key))
        if let typeName { replies.append(.text(typeName.description)) }
    }
}
