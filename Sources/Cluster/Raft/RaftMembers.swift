package import Cluster

/// A copy of the log: a node with its data directory. A wiped node is another member, as it has forgotten its votes.
package struct RaftMember: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let id: NodeID
    package let uid: NodeUID

    package init(id: NodeID, uid: NodeUID) {
        self.id = id
        self.uid = uid
    }

    package init(_ peer: PeerIdentity) { self.init(id: peer.id, uid: peer.uid) }

    package static func < (left: RaftMember, right: RaftMember) -> Bool {
        (left.id, left.uid) < (right.id, right.uid)
    }

    package var description: String { id.text }
}

/// The members of a group, as an entry of its log says, and the arithmetic of majorities.
package struct RaftMembers: Hashable, Sendable {
    /// They elect leaders, and an entry is committed once most of them have it. Sorted.
    package let voters: [RaftMember]
    /// They receive the log and count for nothing. Sorted.
    package let learners: [RaftMember]

    /// The value for a node that has not joined a group yet.
    package static let none = RaftMembers(voters: [])

    package static let countMax = 16

    package init(voters: [RaftMember], learners: [RaftMember] = []) {
        precondition(Self.areDistinct(voters + learners), "a member is listed twice")
        self.voters = voters.sorted()
        self.learners = learners.sorted()
    }

    /// For so few, comparing is cheaper than hashing.
    fileprivate static func areDistinct(_ members: [RaftMember]) -> Bool {
        members.indices.allSatisfy { !members[..<$0].contains(members[$0]) }
    }

    package var all: [RaftMember] { learners.isEmpty ? voters : voters + learners }

    /// How many voters are a majority.
    package var quorum: Int { voters.count / 2 + 1 }

    package func hasQuorum(_ agrees: (RaftMember) -> Bool) -> Bool {
        !voters.isEmpty && voters.count(where: agrees) >= quorum
    }

    /// Whether `member` is a majority by itself. There may be learners.
    package func hasSoleVoter(_ member: RaftMember) -> Bool { voters.count == 1 && voters[0] == member }

    func isOnly(_ member: RaftMember) -> Bool { voters.count + learners.count == 1 && all[0] == member }

    /// The highest value that a majority has reached.
    package func reachedByQuorum<Value: Comparable>(_ value: (RaftMember) -> Value) -> Value? {
        voters.isEmpty ? nil : voters.map(value).sorted(by: >)[quorum - 1]
    }

    // MARK: Single changes. Majorities before and after one of them always share a member (Raft thesis §4.1).

    package func adding(learner: RaftMember) -> RaftMembers {
        RaftMembers(voters: voters, learners: learners + [learner])
    }

    package func promoting(_ member: RaftMember) -> RaftMembers {
        RaftMembers(voters: voters + [member], learners: learners.filter { $0 != member })
    }

    package func demoting(_ member: RaftMember) -> RaftMembers {
        RaftMembers(voters: voters.filter { $0 != member }, learners: learners + [member])
    }

    package func removing(_ member: RaftMember) -> RaftMembers {
        RaftMembers(voters: voters.filter { $0 != member }, learners: learners.filter { $0 != member })
    }
}

extension WireWriter {
    package mutating func append(_ member: RaftMember) {
        append(member.id)
        append(member.uid.high)
        append(member.uid.low)
    }

    package mutating func append(_ members: RaftMembers) {
        for list in [members.voters, members.learners] {
            append(UInt8(list.count))
            for member in list { append(member) }
        }
    }
}

extension WireReader {
    package mutating func raftMember() throws(WireError) -> RaftMember {
        RaftMember(id: try nodeID(), uid: NodeUID(high: try number(), low: try number()))
    }

    package mutating func raftMembers() throws(WireError) -> RaftMembers {
        let voters = try raftMemberList()
        let learners = try raftMemberList()
        guard RaftMembers.areDistinct(voters + learners) else { throw .invalid }
        return RaftMembers(voters: voters, learners: learners)
    }

    private mutating func raftMemberList() throws(WireError) -> [RaftMember] {
        let count = Int(try number(UInt8.self))
        guard count <= RaftMembers.countMax else { throw .tooLong }
        var list: [RaftMember] = []
        for _ in 0..<count { list.append(try raftMember()) }
        return list
    }
}
