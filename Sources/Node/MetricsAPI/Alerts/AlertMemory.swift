import Cluster

/// All that a node remembers between two evaluations of the rules. A core; times are monotonic milliseconds.
struct AlertMemory {
    var book = AlertBook()
    var figures = AlertFigures()
    private(set) var isEvaluator = false
    /// When a member last came, went or restarted.
    private(set) var membersChangedAt: UInt64 = 0
    private var present: [NodeID: BootID] = [:]

    /// `present`: the members that are there.
    mutating func adopt(_ present: [NodeID: BootID], isEvaluator: Bool, at now: UInt64) {
        if present != self.present { (self.present, membersChangedAt) = (present, now) }
        guard isEvaluator != self.isEvaluator else { return }
        // Trouble that this node saw in its last turn may have ended since, so each rule's wait starts again.
        (self.isEvaluator, book, figures) = (isEvaluator, AlertBook(), AlertFigures())
    }
}
