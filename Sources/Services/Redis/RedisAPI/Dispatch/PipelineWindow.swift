/// The number of a pipeline's slow commands that may be under way together, found by slow start.
///
/// The commands of one round share a deadline and the room for replies, and their primary is silent while it runs them.
/// So the window starts small, and doubles only after a round that was quick and had short replies.
struct PipelineWindow {
    private(set) var size: Int
    private let sizeMin: Int
    private var round: (start: UInt64, weight: Int, count: Int)?

    private static let sizeMax: Int = 64
    /// Nanoseconds.
    private static let quickRoundMax: UInt64 = 50_000_000
    private static let shortRepliesMax: Int = 64 << 10

    init(sizeMin: Int = 1) {
        self.sizeMin = sizeMin
        size = sizeMin
    }

    /// For the commands that read a whole value. It never falls to one, since a long round trip also makes a round
    /// slow.
    static var forWholeReads: PipelineWindow { PipelineWindow(sizeMin: 4) }

    /// Begins a command with a short reply, if it may begin now. `isIdle`: none of the client's commands is under way.
    mutating func admit(isIdle: Bool, at now: UInt64) -> Bool {
        if isIdle { ended(at: now, weight: 0) }
        guard round?.count ?? 0 < size else { return false }
        began(at: now, weight: 0)
        return true
    }

    /// A command begins. `weight` is that of all the pipeline's replies so far.
    mutating func began(at now: UInt64, weight: Int) {
        if round == nil { round = (now, weight, 0) }
        round?.count += 1
    }

    /// Nothing is under way any more.
    mutating func ended(at now: UInt64, weight: Int) {
        guard let round = round.take() else { return }
        let isLight = now - round.start <= Self.quickRoundMax && weight - round.weight <= Self.shortRepliesMax
        size = isLight ? min(max(size, round.count * 2), Self.sizeMax) : sizeMin
    }
}
