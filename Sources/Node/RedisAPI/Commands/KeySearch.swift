import CacheAPI
import Reactor
import RedisCommands

/// Looks for keys: what SCAN and KEYS have in common.
///
/// Keys are compared where they are, up to so much work a step; those that are not decided by then, which takes long
/// keys and a hostile pattern, are compared at home, in pieces. Used on the home loop.
final class KeySearch: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    /// When a search ends before all is looked at.
    struct Limits {
        /// Entries looked at, matching or not.
        var entries = Int.max
        var steps = Int.max
        /// Bytes of the keys found and of what keeps them.
        let bytes: Int
    }

    private let walk: any EntryWalk
    private let home: EventLoop
    private let filter: KeyFilter
    private let limits: Limits
    private var shown = 0
    private(set) var keys: [Reply] = []
    private(set) var byteCount = 0
    private let completion: @Sendable (Result<KeySearch, WalkFault>) -> Void

    init(
        _ context: CommandContext, _ walk: any EntryWalk, _ filter: KeyFilter, _ limits: Limits,
        completion: @escaping @Sendable (Result<KeySearch, WalkFault>) -> Void
    ) {
        home = context.loop
        self.walk = walk
        self.filter = filter
        self.limits = limits
        self.completion = completion
    }

    /// Where to go on; nil: all was looked at.
    var position: KeyspacePosition? { walk.position }

    /// Calls the completion at home, now or later, once.
    func run() {
        guard position != nil, shown < limits.entries, walk.stepCount < limits.steps, byteCount < limits.bytes else {
            return completion(.success(self))
        }
        walk.step(filter, WalkLimits(entries: limits.entries - shown)) { [self] result in
            switch result {
            case .success(let findings):
                shown += findings.shown
                take(findings.rows[...], GlobPattern.Attempt())
            case .failure(let fault): completion(.failure(fault))
            }
        }
    }

    /// `attempt`: how far the first of them was compared.
    private func take(_ rows: ArraySlice<WalkRow>, _ attempt: GlobPattern.Attempt) {
        home.assertInLoop()
        var (rows, attempt, work) = (rows, attempt, KeyspaceWalk.compareMax)
        while let row = rows.first {
            let isMatch = row.isDecided ? true : filter.matches(row.key.span, &attempt, work: &work)
            guard let isMatch else {
                let (rest, attempt) = (rows, attempt)
                return home.execute { [self] in take(rest, attempt) }
            }
            if isMatch { add(row) }
            rows.removeFirst()
            attempt = GlobPattern.Attempt()
        }
        run()
    }

    private func add(_ row: WalkRow) {
        row.append(to: &keys)
        byteCount += row.key.count + WalkRow.overhead
    }
}

extension WalkRow {
    /// The key, and after Upstash's `WITHTYPE` its type.
    func append(to replies: inout [Reply]) {
        replies.append(.bytes(key))
        if let typeName { replies.append(.text(typeName.description)) }
    }
}
