package import Cluster

extension Forwarder.Ending {
    /// Whether a change with this ending may have been made, yet exist on only one node.
    var isUnconfirmed: Bool {
        switch self {
        case .answered(.done(let outcome)): outcome.holding < 2 && !outcome.isUnlogged
        case .answered(.refused(let refusal)): refusal == .notEnoughCopies || refusal == .forgotten
        case .unanswered(let mayStand): mayStand
        case .answered(.reroute), .answered(.early), .full, .stale, .outside, .copiesMissing: false
        }
    }

    /// The cause of `copiesMissing`, for a client.
    package static func describeMissing(_ absent: [NodeID]) -> String {
        guard !absent.isEmpty else { return "The newest entries may be on nodes that have not been read yet" }
        return "The newest entries may be on nodes that are away (\(absent.map(\.text).joined(separator: ", "))): "
            + "start them, or remove them from cluster.json"
    }
}
