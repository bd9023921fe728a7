import Cluster
import Reactor

/// Chooses the primary's followers: the owners, stand-ins for owners that are away or lagging, and all complete copies
/// (cache rules: complete replicas, acknowledgements).
extension PartitionReplica {
    /// A copy is no longer complete once it has restarted, lost its link or been unreachable
    /// (cache rule: complete replicas).
    mutating func reconcileFollowers() {
        guard let primaryState else { return }
        let view = self.view
        var lost: Set<CopyID> = []
        for follower in writes.followers where !isLinked(follower.copy, follower.link) { lost.insert(follower.copy) }
        if !lost.isEmpty {
            noteMissedWrites(by: lost)
            writes.followers.removeAll { lost.contains($0.copy) }
        }
        for copy in record?.complete ?? [] where copy != own {
            let peer = view.peer(copy.node)
            if peer?.copy != copy || !(peer?.isLinked ?? false) { lost.insert(copy) }
        }
        let broken = primaryState.sessions.filter { view.peer($0.peer)?.link != $0.link }
        for session in broken {
            self.primaryState?.equal.remove(session.peer)
            end(session)
        }
        switch primaryState.phase {
        case .fetching: for copy in lost { self.primaryState?.equal.remove(copy.node) }
        case .yielding(let successor, _, _):
            if lost.contains(successor) || view.peer(successor.node)?.suspectSince != nil { cancelHandover() }
            markIncomplete(lost)
        case .serving: markIncomplete(lost)
        }
        edit { record in record.missed.removeAll { !view.isKnown($0) } }
    }

    private func isLinked(_ copy: CopyID, _ link: UInt64) -> Bool {
        view.peer(copy.node).map { $0.isPresent && $0.copy == copy && $0.link == link } ?? false
    }

    mutating func admitFollowers() {
        guard isPrimary else { return }
        trim()
        let targets = self.targets
        let leaving = writes.followers.filter { !targets.contains($0.copy.node) }
        for follower in leaving where !(record?.isComplete(follower.copy) ?? false) {
            writes.followers.removeAll { $0 == follower }
            if let session = primaryState?.sessions.first(where: { $0.peer == follower.copy.node }) { end(session) }
        }
        for id in targets where writes.follower(id) == nil {
            guard let peer = view.peer(id), peer.isLinked, let copy = peer.copy, let link = peer.link else { continue }
            admit(copy, link)
        }
    }

    /// Sends the partition's record first, so that the node knows its primary. The stream then starts at the oldest
    /// write that is still pending.
    private mutating func admit(_ copy: CopyID, _ link: UInt64) {
        guard let record else { return }
        let start = writes.logStart
        let holdsAll = primaryState?.phase == .serving && start == 0 && record.isComplete(copy)
        lastNumber += 1
        let follower = Follower(
            copy: copy, link: link, stream: lastNumber, since: now, start: start, base: holdsAll ? nil : start,
            sent: start, acknowledged: start)
        let index = writes.followers.firstIndex { $0.copy > copy } ?? writes.followers.count
        writes.followers.insert(follower, at: index)
        primaryState?.equal.remove(copy.node)
        primaryState?.vacant[copy.node] = nil
        send(.record(record), to: copy.node)
        stream([], first: start + 1, to: index)
        if let expiry = writes.expiryInLog {
            flush()
            stream([], first: writes.sequence + 1, expiry, to: index)
        }
        if holdsAll { sendCachedRepliesOnce(to: copy.node) }
    }

    /// The nodes that should follow. Takes nodes in placement order until `view.copies` healthy ones are found,
    /// including any lagging or suspect ones along the way. Then adds the remaining complete copies.
    private var targets: [NodeID] {
        var targets: [NodeID] = []
        var healthy = 0
        for id in view.order where healthy < view.copies {
            if id == own.node {
                healthy += view.isLeaving ? 0 : 1
                continue
            }
            guard let peer = view.peer(id), peer.isLinked, !peer.isLeaving, !hasDeclined(id) else { continue }
            // A follower that is pulling a tree counts as healthy: a stand-in would have to pull the same tree.
            let follower = writes.followers.first { $0.copy.node == id }
            let isLagging =
                follower.map { $0.isLagging && !$0.hasPulled(since: now - settings.sessionTime) } ?? false
            targets.append(id)
            healthy += isLagging || peer.suspectSince != nil ? 0 : 1
        }
        for copy in record?.complete ?? [] where copy != own && !targets.contains(copy.node) {
            targets.append(copy.node)
        }
        return targets
    }

    func hasDeclined(_ id: NodeID) -> Bool { now < (primaryState?.declined[id] ?? .zero) }

    /// Removes all other copies from the complete ones once every owner is complete.
    private mutating func trim() {
        let owners = self.owners
        guard case .serving = primaryState?.phase, let record, owners.contains(own.node),
            owners.allSatisfy({ id in record.complete.contains { $0.node == id } })
        else { return }
        markIncomplete(Set(record.complete.filter { !owners.contains($0.node) && sparedUntil($0) ?? .zero <= now }))
    }

    /// Removes the copy from the complete ones, and stops its stream until it is admitted again.
    mutating func dismissFollower(_ copy: CopyID) {
        markIncomplete([copy])
        writes.followers.removeAll { $0.copy == copy }
        if let session = primaryState?.sessions.first(where: { $0.peer == copy.node }) { end(session) }
    }

    /// Handles a copy whose node has no room for it. The copy may hold entries that no other node has, for example
    /// after a split, so the primary pulls those before it dismisses the copy
    /// (cache rules: surplus replicas, eviction).
    mutating func handleOutOfMemory(_ copy: CopyID) {
        guard view.peer(copy.node)?.copy == copy else { return }
        // The copy repeats its request until it is dismissed. A repeat must not restart a pull that is still running.
        if hasDeclined(copy.node), primaryState?.session(with: copy.node) != nil { return }
        if case .yielding(copy, _, _) = primaryState?.phase { cancelHandover() }
        dismissFollower(copy)
        primaryState?.declined[copy.node] = now + settings.settlingTime
        primaryState?.volunteers.insert(copy.node)
    }
}
