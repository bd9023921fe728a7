extension Forwarder.Ending {
    /// Whether a change with this ending may have been made, yet exist on only one node.
    var isUnconfirmed: Bool {
        switch self {
        case .answered(.done(let outcome)): outcome.holding < 2
        case .answered(.refused(let refusal)): refusal == .notEnoughCopies || refusal == .forgotten
        case .unanswered(let mayStand): mayStand
        case .answered(.reroute), .answered(.early), .full, .stale, .outside: false
        }
    }
}
