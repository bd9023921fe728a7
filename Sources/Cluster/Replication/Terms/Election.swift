import Cluster
import Reactor

/// A primary's request for a new term, with the answers so far and what they prove (cache rule: elections).
///
/// Only processes that were linked when it began take part. So a node that has crashed counts as a voter again only
/// after the witnesses have confirmed, later than its start, that it follows no outdated primary.
struct Election: Sendable {
    struct Voter: Sendable {
        let copy: CopyID
        /// Nil for the primary itself.
        let link: UInt64?
        var voteResponse: VoteResponse?
        var leasesEndAt = MonotonicTime.zero
        /// Only a session with a higher number is sure to read all that the node had when it voted.
        var readAfter = UInt64.max
        var isRead = false
        var isWanted = false
    }

    let termNumber: UInt64
    /// The primary is the first.
    private(set) var voters: [Voter]
    /// Since when a majority has voted.
    var majoritySince: MonotonicTime?
    /// When the nodes that have not answered are asked again, and the pause after that.
    var repetition: (at: MonotonicTime, pause: Interval)

    init(own: CopyID, _ voteResponse: VoteResponse, peers: [ReplicaView.Peer], at now: MonotonicTime, pause: Interval) {
        termNumber = voteResponse.termNumber
        repetition = (now, pause)
        voters = [Voter(copy: own, link: nil, isRead: true)]
        for peer in peers where peer.isLinked {
            if let copy = peer.copy { voters.append(Voter(copy: copy, link: peer.link)) }
        }
        note(voteResponse, at: 0, readAfter: 0, now: now)
    }

    func index(of id: NodeID) -> Int? { voters.firstIndex { $0.copy.node == id } }

    func hasAnswered(_ id: NodeID) -> Bool { index(of: id).map { voters[$0].voteResponse != nil } ?? false }

    func includes(_ peer: ReplicaView.Peer) -> Bool {
        voters.contains { $0.link == peer.link && $0.copy == peer.copy }
    }

    mutating func note(_ voteResponse: VoteResponse, at index: Int, readAfter: UInt64, now: MonotonicTime) {
        voters[index].voteResponse = voteResponse
        voters[index].readAfter = readAfter
        voters[index].leasesEndAt = now + .milliseconds(UInt64(voteResponse.leasesEndIn))
    }

    mutating func noteRead(in session: SyncSession) {
        guard let index = index(of: session.peer), voters[index].link == session.link,
            session.number > voters[index].readAfter
        else { return }
        voters[index].isRead = true
    }

    mutating func want(_ ids: [NodeID]) {
        for index in voters.indices { voters[index].isWanted = ids.contains(voters[index].copy.node) }
    }

    /// The node, if the primary has yet to read it.
    func unread(_ id: NodeID) -> Voter? { voters.first { $0.isWanted && !$0.isRead && $0.copy.node == id } }

    // MARK: What the answers prove

    var answered: [Voter] { voters.filter { $0.voteResponse != nil } }

    var voteResponses: [VoteResponse] { voters.compactMap(\.voteResponse) }

    /// Of two nodes, one that has kept running counts for more than one that has crashed and gone on by itself.
    var latest: TermConfiguration? {
        let memories = voteResponses.map(\.memory)
        let hasSurvivor = voteResponses.contains { $0.isLive && $0.memory.holdsAll && $0.memory.past == .kept }
        return memories.filter { !hasSurvivor || $0.past != .lost || $0.termConfiguration?.voters.count ?? 0 > 2 }
            .compactMap(\.termConfiguration).max { $0.isBefore($1) }
    }

    /// Whether `latest` is sure to be the last attestation that counted. Of two nodes, either may go on alone, so one
    /// that has kept running takes its own for the last.
    func isConfirmedByQuorum(_ latest: TermConfiguration) -> Bool {
        let votersWithState = answered.filter {
            $0.voteResponse?.memory.termConfiguration != nil && latest.voters.contains($0.copy.node)
        }
        return votersWithState.count * 2 > latest.voters.count
            || (latest.voters.count <= 2
                && voteResponses.contains { $0.isLive && $0.memory.termConfiguration == latest })
    }

    /// The nodes that have every write which was confirmed under `latest` or before.
    func holders(of latest: TermConfiguration) -> [Voter] {
        voters.filter { voter in
            guard let memory = voter.voteResponse?.memory else { return false }
            return memory.holdsAll && memory.termConfiguration?.termNumber == latest.termNumber
                && latest.complete.contains(voter.copy.node)
        }
    }

    /// When no former primary, and no copy of its, can answer a request any more (cache rule: majority lease).
    func rivalsEnd(among peers: [ReplicaView.Peer]) -> MonotonicTime {
        let absent = peers.filter { !hasAnswered($0.id) }
        guard absent.contains(where: { $0.end == nil }) else { return .zero }
        let open = voters.filter { $0.voteResponse?.leaseHolders.contains { !hasAnswered($0) } ?? false }
        return open.map(\.leasesEndAt).max() ?? .zero
    }
}
