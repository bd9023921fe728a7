import Cluster
import Reactor

/// A primary's request for a new term, with the responses so far (cache rule: elections). `Election+Result` works out
/// what they prove.
///
/// Only processes that were linked when it began take part. A node that crashes forgets its vote. If it could join an
/// election under way, it might complete the majority of a primary that the others have replaced since they voted.
struct Election: Sendable {
    struct Participant: Sendable {
        let copy: CopyID
        /// Identifies the connection to it, and changes with each reconnect. Nil for the primary itself.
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
    /// All nodes that are asked, whether or not they have voted. The primary is the first.
    private(set) var participants: [Participant]
    /// When a majority had first voted.
    var majoritySince: MonotonicTime?
    /// When the nodes that have not responded are asked again, and the pause after that.
    var repetition: (at: MonotonicTime, pause: Interval)

    init(own: CopyID, _ response: VoteResponse, peers: [ReplicaView.Peer], at now: MonotonicTime, pause: Interval) {
        termNumber = response.termNumber
        repetition = (now, pause)
        participants = [Participant(copy: own, link: nil, isRead: true)]
        for peer in peers where peer.isLinked {
            if let copy = peer.copy { participants.append(Participant(copy: copy, link: peer.link)) }
        }
        note(response, at: 0, readAfter: 0, now: now)
    }

    var voted: [Participant] { participants.filter { $0.response != nil } }

    var voteResponses: [VoteResponse] { participants.compactMap(\.response) }

    func index(of id: NodeID) -> Int? { participants.firstIndex { $0.copy.node == id } }

    func hasVoted(_ id: NodeID) -> Bool { index(of: id).map { participants[$0].response != nil } ?? false }

    func includes(_ peer: ReplicaView.Peer) -> Bool {
        participants.contains { $0.link == peer.link && $0.copy == peer.copy }
    }

    /// Notes a granted vote. A refusal ends the election instead.
    mutating func note(_ response: VoteResponse, at index: Int, readAfter: UInt64, now: MonotonicTime) {
        participants[index].response = response
        participants[index].readAfter = readAfter
        participants[index].leasesEndAt = now + .milliseconds(UInt64(response.leasesEndIn))
    }

    // MARK: Reading the voters' entries

    /// `PartitionReplica.planSessions` then starts a sync session with each of these nodes.
    mutating func wantRead(_ ids: [NodeID]) {
        for index in participants.indices { participants[index].isWanted = ids.contains(participants[index].copy.node) }
    }

    /// The node, if the primary has yet to read it.
    func unread(_ id: NodeID) -> Participant? { participants.first { $0.isWanted && !$0.isRead && $0.copy.node == id } }

    mutating func noteRead(_ id: NodeID, link: UInt64, session: UInt64) {
        guard let index = index(of: id), participants[index].link == link, session > participants[index].readAfter
        else { return }
        participants[index].isRead = true
    }
}

extension [NodeID] {
    /// Whether enough of these voters count. Two nodes cannot tell a cut link from a crash, so one is enough.
    func hasQuorum(where counts: (NodeID) -> Bool) -> Bool { count <= 2 || count(where: counts) * 2 > count }
}
