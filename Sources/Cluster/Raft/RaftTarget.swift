package import Cluster

/// The nodes that a group should have copies on. Its leader gets there by single changes.
package struct RaftTarget: Hashable, Sendable {
    package let nodes: [NodeID]
    /// The node that should lead, once it has all entries. Nil: whichever does.
    package let leader: NodeID?
    /// The data directories of nodes, as their links have proved. A node that isn't among them stays the member that it
    /// is, and doesn't become one.
    package let uids: [NodeID: NodeUID]

    /// - Parameter nodes: at least one. Two can't outvote each other, so only one of them votes.
    package init(nodes: [NodeID], leader: NodeID? = nil, uids: [NodeID: NodeUID]) {
        precondition(!nodes.isEmpty, "a group without nodes")
        self.nodes = nodes.sorted()
        self.leader = leader
        self.uids = uids
    }

    /// The changes that lead to the target from `group`, the most urgent first. They are ordered so that the group can
    /// lose as many members as ever while it changes.
    func changes(of group: RaftMembers, leader own: RaftMember, caughtUp: Set<RaftMember>) -> [RaftMembers] {
        let members = nodes.compactMap { member($0, in: group, own) }
        let voters = nodes.count == 2 ? [soleVoter(in: group, own) ?? own] : members
        let surplus = group.all.filter { $0 != own && !members.contains($0) }
        // A wiped node will never vote again under its old identity.
        let wiped = surplus.filter { nodes.contains($0.id) }
        let missing = members.filter { !group.all.contains($0) }
        var promotable = group.learners.filter { voters.contains($0) && caughtUp.contains($0) }
        // Two voters are worse than one: either can stop the group. So the second comes when the third can follow.
        if group.voters.count == 1, nodes.count > 2, promotable.count < 2 { promotable = [] }
        let demotable = group.voters.filter { $0 != own && members.contains($0) && !voters.contains($0) }
        let isComplete = members.count == nodes.count && voters.allSatisfy(group.voters.contains)
        return wiped.map(group.removing) + missing.map(group.adding(learner:)) + promotable.map(group.promoting)
            + (isComplete ? surplus.map(group.removing) + demotable.map(group.demoting) : [])
    }

    /// Nil: it isn't known which data directory the node has.
    private func member(_ node: NodeID, in group: RaftMembers, _ own: RaftMember) -> RaftMember? {
        if node == own.id { return own }
        return uids[node].map { RaftMember(id: node, uid: $0) } ?? group.all.first { $0.id == node }
    }

    private func soleVoter(in group: RaftMembers, _ own: RaftMember) -> RaftMember? {
        member(leader ?? (nodes.contains(own.id) ? own.id : nodes[0]), in: group, own)
    }

    /// The member that should lead in place of `own`. Nil: none.
    func successor(of own: RaftMember, in group: RaftMembers) -> RaftMember? {
        let node = leader ?? (nodes.contains(own.id) ? own.id : nil)
        guard node != own.id else { return nil }
        return group.voters.first { $0 != own && (node == nil ? nodes.contains($0.id) : node == $0.id) }
    }
}
