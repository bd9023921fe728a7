import Cluster
import Replication

/// Writes that have ended and routes that have changed. They are reported after a step's directives, because the
/// observer may call back into the host.
///
/// Invariant: only the outermost call reports, so news arrives in order however deep the calls go.
struct PendingNotifications {
    typealias Ended = [(token: WriteToken, end: WriteEnd)]

    private var ended: Ended = []
    private var rerouted: [PartitionID] = []
    private var isReporting = false

    mutating func noteEnd(of token: WriteToken, _ end: WriteEnd) { ended.append((token, end)) }

    /// Lets a replica's shortcut add its ended writes without an array of its own.
    @inline(__always)
    mutating func noteEnds<Result>(_ add: (inout Ended) -> Result) -> Result { add(&ended) }

    mutating func noteRouteChange(of partition: PartitionID) { rerouted.append(partition) }

    /// Returns false if there is no news, or an outer call is reporting already.
    @inline(__always)
    mutating func beginReport() -> Bool {
        guard !isReporting, !ended.isEmpty || !rerouted.isEmpty else { return false }
        isReporting = true
        return true
    }

    /// Hands over the news so far.
    @inline(__always)
    mutating func take() -> (ended: Ended, rerouted: [PartitionID]) {
        defer {
            ended = []
            rerouted = []
        }
        return (ended, rerouted)
    }

    /// Takes the reported array back, so that the next write allocates none.
    @inline(__always)
    mutating func recycle(_ reported: inout Ended) {
        reported.removeAll(keepingCapacity: true)
        if ended.isEmpty { swap(&reported, &ended) }
    }

    @inline(__always)
    mutating func finishReport() { isReporting = false }
}
