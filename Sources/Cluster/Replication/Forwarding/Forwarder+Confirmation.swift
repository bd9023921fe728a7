extension Forwarder.Ending {
    /// A change that ends like this may have been made, and may exist on one node only.
    var isUnconfirmed: Bool {
        switch self {
        case .answered(.done(let outcome)): outcome.holding < 2
        case .answered(.refused(let refusal)): refusal == .notEnoughCopies || refusal == .forgotten
        case .unanswered(let mayStand): mayStand
        case .answered(.reroute), .full, .stale, .outside: false
        }
    }
}
