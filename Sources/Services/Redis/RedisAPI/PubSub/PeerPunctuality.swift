import Cluster
import Reactor

/// Decides for which nodes a PUBLISH waits, so that one silent node does not slow every publisher
/// (cache rule: published messages). A pure core.
struct PeerPunctuality {
    enum Treatment {
        case awaited
        /// It is asked only to learn whether it is punctual again.
        case probed
        case skipped
    }

    private struct Record {
        var openCount = 0
        var awaitedFrom = MonotonicTime.zero
    }

    private var records: [NodeID: Record] = [:]

    /// A node that takes this long counts as having no receivers.
    static let answerTime = Interval.milliseconds(250)
    /// It is then not awaited until it has been punctual for this long.
    static let probationTime = Interval.seconds(10)
    /// Leaves most of `RequestTable.perPeerMax` to other questions.
    static let openMax = RequestTable.perPeerMax / 4

    /// Unless the node is skipped, `noteEnd` must follow.
    mutating func beginQuestion(to peer: NodeID, now: MonotonicTime) -> Treatment {
        let record = records[peer] ?? Record()
        let isAwaited = now >= record.awaitedFrom
        guard record.openCount < (isAwaited ? Self.openMax : 1) else { return .skipped }
        records[peer, default: Record()].openCount += 1
        return isAwaited ? .awaited : .probed
    }

    /// A question that ends early with its link is not late: the node is awaited again as soon as it is back.
    mutating func noteEnd(of peer: NodeID, isAnswered: Bool, askedAt: MonotonicTime, now: MonotonicTime) {
        records[peer]?.openCount -= 1
        if !isAnswered, now >= askedAt + Self.answerTime { records[peer]?.awaitedFrom = now + Self.probationTime }
    }
}
