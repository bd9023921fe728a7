import Cluster
import Reactor

/// A primary's request for a new term, with the responses so far (cache rule: elections). `Election+Result` works out
/// what they prove.
///
/// Only processes that were linked when it began take part. A node that crashes forgets its vote. If it could join an
/// election under way, it might complete the majority of a primary that the others have replaced since they voted.
struct Election: Sendable {
    struct Voter: Sendable {
        let copy: CopyID
        /// Nil for the primary itself.
        let link: UInt64?
        var response: VoteResponse?
        var leasesEndAt = MonotonicTime.zero
        /// Only a sync session with a higher number is sure to read all that the node had when it voted.
        var readAfter = UInt64.max
        /// The primary has read this node: it has merged the node's entries and tombstones into its own.
        var isRead = false
        /// The primary is to read this node.
        var isWanted = false
    }

    let termNumber: UInt64
    /// The primary is the first.
    private(set) var voters: [Voter]
    /// When a majority had first voted.
    var majoritySince: MonotonicTime?
    /// When the nodes that have not responded are asked again, and the pause after that.
    var repetition: (at: MonotonicTime, pause: Interval)

    init(own: CopyID, _ response: VoteResponse, peers: [ReplicaView.Peer], at now: MonotonicTime, pause: Interval) {
        termNumber = response.termNumber
        repetition = (now, pause)
        voters = [Voter(copy: own, link: nil, isRead: true)]
        for peer in peers where peer.isLinked {
            if let copy = peer.copy { voters.append(Voter(copy: copy, link: peer.link)) }
        }
        note(response, at: 0, readAfter: 0, now: now)
    }

    var voted: [Voter] { voters.filter { $0.response != nil } }

    var voteResponses: [VoteResponse] { voters.compactMap(\.response) }

    func index(of id: NodeID) -> Int? { voters.firstIndex { $0.copy.node == id } }

    func hasVoted(_ id: NodeID) -> Bool { index(of: id).map { voters[$0].response != nil } ?? false }

    func includes(_ peer: ReplicaView.Peer) -> Bool {
        voters.contains { $0.link == peer.link && $0.copy == peer.copy }
    }

    /// Notes a granted vote. A refusal ends the election instead.
    mutating func note(_ response: VoteResponse, at index: Int, readAfter: UInt64, now: MonotonicTime) {
        voters[index].response = response
        voters[index].readAfter = readAfter
        voters[index].leasesEndAt = now + .milliseconds(UInt64(response.leasesEndIn))
    }

    // MARK: Reading the voters' entries

    /// `PartitionReplica.planSessions` then starts a sync session with each of these nodes.
    mutating func wantRead(_ ids: [NodeID]) {
        for index in voters.indices { voters[index].isWanted = ids.contains(voters[index].copy.node) }
    }

    /// The node, if the primary has yet to read it.
    func unread(_ id: NodeID) -> Voter? { voters.first { $0.isWanted && !$0.isRead && $0.copy.node == id } }

    mutating func noteRead(_ id: NodeID, link: UInt64, session: UInt64) {
        guard let index = index(of: id), voters[index].link == link, session > voters[index].readAfter else { return }
        voters[index].isRead = true
    }
}

extension [NodeID] {
    /// Whether enough of these voters count. Two nodes cannot tell a cut link from a crash, so one is enough.
    func hasQuorum(where counts: (NodeID) -> Bool) -> Bool { count <= 2 || count(where: counts) * 2 > count }
}
