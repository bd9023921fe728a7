import Cluster
import Reactor

/// The best record of a partition that this node knows (cache rule: record conflicts), and the highest primary epoch
/// that it has heard of.
///
/// Invariant: `record.primaryEpoch <= highest`, so a primary epoch that is numbered above `highest` beats every known
/// one.
struct KnownRecord: Sendable {
    /// Nil if the node knows none yet.
    private(set) var record: PartitionRecord?
    private(set) var highest = PrimaryEpoch.none
    /// When this node last saw the primary change. Every change increases it, so voters send it as their tenure.
    private(set) var ruledSince: MonotonicTime
    /// Stored so that routing a request allocates nothing.
    private(set) var routeToPrimary = ReplicaRoute.wait
    /// When each peer may be sent the record again, in answer to another one.
    private var answerAt: [NodeID: MonotonicTime] = [:]

    /// Without a pause between answers, two nodes that disagree on which nodes are alive would trade records forever.
    private static let answerInterval = Interval.milliseconds(100)

    init(at now: MonotonicTime) { ruledSince = now }

    /// Notes a record's primary epoch, whether or not that record wins. Returns whether it is higher than all before.
    mutating func notePrimaryEpoch(_ primaryEpoch: PrimaryEpoch) -> Bool {
        defer { highest = max(highest, primaryEpoch) }
        return primaryEpoch > highest
    }

    /// Returns whether the primary has changed.
    mutating func adopt(_ new: PartitionRecord, at now: MonotonicTime) -> Bool {
        let isSamePrimary = record?.primary == new.primary
        record = new
        highest = max(highest, new.primaryEpoch)
        guard !isSamePrimary else { return false }
        ruledSince = max(now, ruledSince + .milliseconds(1))
        routeToPrimary = .forward([new.primary.node])
        return true
    }

    /// The record for a peer whose message was based on a different one. Nil if that peer has just been sent it.
    mutating func takeAnswer(for id: NodeID, at now: MonotonicTime) -> PartitionRecord? {
        guard let record, now >= (answerAt[id] ?? .zero) else { return nil }
        answerAt[id] = now + Self.answerInterval
        return record
    }
}
