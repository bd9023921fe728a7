import Cluster
import JobEngine

/// The outcome of a job request.
enum JobReply: Sendable {
    /// The partition's own answer, which may be a refusal.
    case answer(JobAnswer)
    /// The partition has no majority. `mayStand`: the change may have been made before.
    case unavailable(JobOutage, mayStand: Bool)
    /// The time that the request had is over.
    case late(mayStand: Bool)
    /// So many requests wait for nodes that don't answer that no more are taken.
    case full
    /// Jobs begin once all nodes of the cluster have been up together. These have not been seen yet.
    case notBegun(missing: [NodeID])
    /// This node's jobs began apart from those of these nodes, which are the cluster's (Job rule 44).
    case outranked(by: [NodeID])
    /// This node is about to stop.
    case draining
}

/// A lease that is under way. Withdraw it when its client has gone: nobody else gets the jobs meanwhile.
struct LeaseTicket: Sendable {
    private let withdrawal: @Sendable () -> Void

    init(withdrawal: @escaping @Sendable () -> Void) { self.withdrawal = withdrawal }

    /// On any loop; does no harm once the lease is answered.
    func withdraw() { withdrawal() }
}
