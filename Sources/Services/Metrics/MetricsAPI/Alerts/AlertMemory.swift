import Cluster
import Reactor

/// All that a node remembers between two evaluations of the rules. A core.
struct AlertMemory {
    var book = AlertBook()
    var figures = AlertFigures()
    private(set) var isEvaluator = false
    /// When a member last came, went or restarted.
    private(set) var membersChangedAt = MonotonicTime.zero
    private var present: [NodeID: BootID] = [:]
    /// Each member's latest start, and when its recent restarts were seen. Every node counts, because the evaluator may
    /// be the one that keeps dying.
    private var starts: [NodeID: (boot: BootID, times: [MonotonicTime])] = [:]

    private static let restartTime = Interval.minutes(15)
    private static let restartsMax = 100

    func restartCount(of member: NodeID, at now: MonotonicTime) -> Int {
        starts[member]?.times.count { $0 + Self.restartTime > now } ?? 0
    }

    /// `present`: the members that are there.
    mutating func adopt(_ present: [NodeID: BootID], isEvaluator: Bool, at now: MonotonicTime) {
        if present != self.present {
            self.present = present
            membersChangedAt = now
        }
        for (id, boot) in present where starts[id]?.boot != boot {
            starts[id] = (boot, starts[id].map { Array($0.times.suffix(Self.restartsMax - 1)) + [now] } ?? [])
        }
        guard isEvaluator != self.isEvaluator else { return }
        self.isEvaluator = isEvaluator
        // Trouble that this node saw in its last turn may have ended since, so each rule's wait starts again.
        book = AlertBook()
        figures = AlertFigures()
    }
}
