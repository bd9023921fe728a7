import Cluster
import JobEngine

/// The outcome of a job request.
enum JobReply: Sendable {
    /// The partition's own answer, which may be a refusal.
    case answer(JobAnswer)
    /// The partition has no majority. If `mayStand` is true, the change may have been applied anyway.
    case unavailable(JobOutage, mayStand: Bool)
    /// The request timed out.
    case late(mayStand: Bool)
    /// The request was refused because too many others are waiting for unresponsive nodes.
    case full
    /// The job service starts once all nodes have been up at the same time. `missing` lists those not seen yet.
    case notBegun(missing: [NodeID])
    /// Jobs wait for the migration of old data (durable rule: first move).
    case oldData
    /// This node's jobs were started separately from the cluster's, which the listed nodes hold
    /// (job rule: manifest conflicts).
    case outranked(by: [NodeID])
    /// This node is about to stop.
    case draining
}

/// A pending lease request. Withdraw it when its client disconnects, or it keeps jobs from other workers.
struct LeaseTicket: Sendable {
    private let withdrawal: @Sendable () -> Void

    init(withdrawal: @escaping @Sendable () -> Void) { self.withdrawal = withdrawal }

    /// May be called on any loop, and is harmless after the request has been answered.
    func withdraw() { withdrawal() }
}
