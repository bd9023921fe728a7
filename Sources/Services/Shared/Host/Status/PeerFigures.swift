import Cluster
import Reactor

/// The figures that the other members sent last. Live views refresh every second, but need these only for their
/// warnings, so they ask for them less often. A pure core.
struct PeerFigures {
    /// Only members that answered the last question.
    private(set) var figures: [NodeID: NodeFigures] = [:]
    /// The processes that were present for the last question. One that has started since is unknown.
    private var asked: [NodeID: PeerIdentity] = [:]
    private var askedAt: MonotonicTime?
    private var isAsking = false

    private static let interval = Interval.seconds(10)
    /// After a time without viewers, older figures than this are unknown.
    private static let ageMax = Interval.seconds(15)

    /// The present members that the figures say nothing about, or nothing recent.
    func unknown(among members: [Member], at now: MonotonicTime) -> Set<NodeID> {
        let isRecent = askedAt.map { now < $0 + Self.ageMax } ?? false
        return Set(members.filter { $0.isPresent && (!isRecent || asked[$0.id] != $0.identity) }.map(\.id))
    }

    /// Returns whether the members should be asked now. If so, `record` must follow.
    mutating func beginAsking(_ members: [Member], at now: MonotonicTime) -> Bool {
        let isDue = askedAt.map { now >= $0 + Self.interval } ?? true
        guard !isAsking, isDue || !unknown(among: members, at: now).isEmpty else { return false }
        isAsking = true
        return true
    }

    /// - Parameter members: as they were when the question left.
    mutating func record(_ answers: [NodeID: NodeFigures], of members: [Member], at now: MonotonicTime) {
        figures = answers
        asked = [:]
        for member in members where member.isPresent { asked[member.id] = member.identity }
        askedAt = now
        isAsking = false
    }
}
