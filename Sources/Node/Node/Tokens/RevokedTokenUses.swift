import Reactor

/// Finds the revoked tokens that clients keep presenting to this node. Such a client cannot report its own failures. A
/// pure core.
///
/// Uses count only if they are some seconds apart, so the requests that were under way at a revocation raise nothing.
struct RevokedTokenUses {
    private struct Uses {
        /// The latest uses that count, oldest first.
        var counted: [MonotonicTime] = []
        /// The token is named until this time.
        var persistentUntil = MonotonicTime.zero
    }

    /// Only an admin can add to the names.
    private var byName: [String: Uses] = [:]

    private static let countMin = 3
    private static let gapMin = Interval.seconds(15)
    /// `countMin` uses must fall into this time. The token is then named until this long after its last use.
    private static let window = Interval.minutes(10)

    mutating func note(_ name: String, now: MonotonicTime) {
        var uses = byName[name] ?? Uses()
        uses.counted = uses.counted.filter { now < $0 + Self.window }.suffix(Self.countMin)
        if uses.counted.last.map({ now >= $0 + Self.gapMin }) ?? true { uses.counted.append(now) }
        if uses.counted.count >= Self.countMin || now < uses.persistentUntil {
            uses.persistentUntil = now + Self.window
        }
        byName[name] = uses
    }

    /// The names of the tokens that keep coming, in order.
    func persistent(now: MonotonicTime) -> [String] { byName.filter { now < $0.value.persistentUntil }.keys.sorted() }
}
