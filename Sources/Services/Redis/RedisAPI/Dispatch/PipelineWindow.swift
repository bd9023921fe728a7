/// The number of a pipeline's slow commands that may be under way together, found by slow start.
///
/// The commands of one round share a deadline and the room for replies, and their primary is silent while it runs them.
/// So the window starts small, and doubles only after a round that was quick and had short replies. A round is compared
/// with the quickest so far, because the time on the network stalls nobody.
struct PipelineWindow {
    private(set) var size: Int
    private let sizeMin: Int
    private var round: (start: UInt64, weight: Int, count: Int)?
    /// The time of the quickest round since the window last shrank, in nanoseconds.
    private var quickest = UInt64.max

    private static let sizeMax: Int = 64
    /// The nanoseconds by which a quick round may exceed `quickest`.
    private static let extraTimeMax: UInt64 = 50_000_000
    /// No longer round is quick, because `quickest` includes the primary's work too.
    private static let roundTimeMax: UInt64 = 250_000_000
    private static let shortRepliesMax: Int = 64 << 10

    init(sizeMin: Int = 1) {
        self.sizeMin = sizeMin
        size = sizeMin
    }

    /// For the commands that read a whole value. It never falls to one, since a very long round trip makes every round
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
        let time = now - round.start
        quickest = min(quickest, time)
        let isQuick = time <= Self.roundTimeMax && time - quickest <= Self.extraTimeMax
        if isQuick, weight - round.weight <= Self.shortRepliesMax {
            size = min(max(size, round.count * 2), Self.sizeMax)
        } else {
            size = sizeMin
            quickest = .max
        }
    }
}
