/// The number of a pipeline's scripts that may be under way together, found by slow start.
///
/// Scripts of one round share a deadline and the room for replies. So the window starts at one, and doubles only after
/// a round that was quick and had short replies.
struct ScriptWindow {
    private(set) var size: Int = 1
    private var round: (start: UInt64, weight: Int, count: Int)?

    private static let sizeMax: Int = 64
    /// Nanoseconds.
    private static let quickRoundMax: UInt64 = 50_000_000
    private static let shortRepliesMax: Int = 64 << 10

    /// A script begins. `weight` is that of all the pipeline's replies so far.
    mutating func began(at now: UInt64, weight: Int) {
        if round == nil { round = (now, weight, 0) }
        round?.count += 1
    }

    /// Nothing is under way any more.
    mutating func ended(at now: UInt64, weight: Int) {
        guard let round = round.take() else { return }
        let isLight = now - round.start <= Self.quickRoundMax && weight - round.weight <= Self.shortRepliesMax
        size = isLight ? min(max(size, round.count * 2), Self.sizeMax) : 1
    }
}
