import Cluster
import JobEngine
import Raft
import Reactor

// Keeps a node on an old disk from overwriting the sound copies (job rule: sole voter). `SoleVoterHold` decides for the
// sole voter, and `SoleVoterCheck` for the copies that it writes to.
extension QueuePartition {
    var isHeldBack: Bool { hold.map { $0.stance != .serves } ?? false }

    /// The open store, unless it is held back.
    var servingStore: JobStore? { isHeldBack ? nil : store }

    /// Call it before this node's report is made. `others` is the state of the other nodes.
    func reconcileHold(among others: [NodeID: JobPeer]) {
        guard hold != nil else { return }
        let own = host.own
        guard let store, let origin, store.withReplica({ $0.raft.members.hasSoleVoter(own) }) else {
            hold = nil
            return
        }
        guard hold?.stance != .givesWay else { return }

        let soleVoterCheck = soleVoterCheck(of: origin, among: others)
        hold?.reconcile(
            soleVoterCheck, revision: host.manifest?.revision ?? 0, awaitsPeer: host.awaitsPeer, at: loop.monotonicNow)
        if hold?.stance == .givesWay { store.close(.outvoted) }
    }

    /// Whether this node may take entries or a snapshot from `leader`. Call it before the copy learns of `term`.
    func admitLeader(_ leader: RaftMember, in term: Term) -> Bool {
        if store?.withReplica({ $0.raft.hasChosen(leader, in: term) }) == true { return true }
        guard let origin else { return false }

        let claim = soleVoterCheck(of: origin, among: host.peers.all).judge(leader: leader, in: term)
        if claim == .opposed { store?.adopt(term) }
        return claim == .credible
    }

    private func soleVoterCheck(of origin: JobManifest.Partition, among others: [NodeID: JobPeer]) -> SoleVoterCheck {
        var ownReport = JobReport()
        ownReport.copies[id] = report
        var nodes = others
        nodes[host.own.id] = .linked(host.own.uid, ownReport)
        return SoleVoterCheck(id, logID: origin.logID, peers: nodes, listed: host.listed, viewer: host.own)
    }
}
