import Cluster

/// Who follows a primary: the owners, those who stand in for one that can't, and whoever is complete (Cache rules 7,
/// 14).
extension PartitionReplica {
    /// Cache rule 7: a copy with a new boot id, a broken link or an unreachable spell is no longer complete.
    mutating func reviewFollowers() {
        guard let reigning else { return }
        let view = self.view
        var lost: Set<CopyID> = []
        for follower in writes.followers where !isLinked(follower.copy, follower.link) { lost.insert(follower.copy) }
        if !lost.isEmpty {
            noteUnheard(by: lost)
            writes.followers.removeAll { lost.contains($0.copy) }
        }
        for copy in record?.complete ?? [] where copy != own {
            let peer = view.peer(copy.node)
            if peer?.copy != copy || !(peer?.isLinked ?? false) { lost.insert(copy) }
        }
        let broken = reigning.sessions.filter { view.peer($0.peer)?.link != $0.link }
        for session in broken {
            self.reigning?.equal.remove(session.peer)
            end(session)
        }
        switch reigning.phase {
        case .fetching: for copy in lost { self.reigning?.equal.remove(copy.node) }
        case .yielding(let heir, _, _):
            if lost.contains(heir) || view.peer(heir.node)?.suspectSince != nil { keep() }
            strike(lost)
        case .serving: strike(lost)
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
            if let session = reigning?.sessions.first(where: { $0.peer == follower.copy.node }) { end(session) }
        }
        for id in targets where writes.follower(id) == nil {
            guard let peer = view.peer(id), peer.isLinked, let copy = peer.copy, let link = peer.link else { continue }
            admit(copy, link)
        }
    }

    /// The record goes first, so that it knows whom it follows; then the stream, from the first
    /// record whose answer waits.
    private mutating func admit(_ copy: CopyID, _ link: UInt64) {
        guard let record else { return }
        let start = writes.logStart
        let holdsAll = reigning?.phase == .serving && start == 0 && record.isComplete(copy)
        lastNumber += 1
        let follower = Follower(
            copy: copy, link: link, stream: lastNumber, since: now, start: start, base: holdsAll ? nil : start,
            sent: start, acknowledged: start)
        let index = writes.followers.firstIndex { $0.copy > copy } ?? writes.followers.count
        writes.followers.insert(follower, at: index)
        reigning?.equal.remove(copy.node)
        reigning?.vacant[copy.node] = nil
        send(.record(record), to: copy.node)
        stream([], first: start + 1, to: index)
        if let expiry = writes.expiryInLog {
            flush()
            stream([], first: writes.sequence + 1, expiry, to: index)
        }
        if holdsAll { tellMarks(to: copy.node) }
    }

    /// In the order of placement: as many that keep up as there should be copies, and those on the way that do not;
    /// then whoever is complete.
    private var targets: [NodeID] {
        var targets: [NodeID] = []
        var healthy = 0
        for id in view.order where healthy < view.copies {
            if id == own.node {
                healthy += view.isLeaving ? 0 : 1
                continue
            }
            guard let peer = view.peer(id), peer.isLinked, !peer.isLeaving, !hasDeclined(id) else { continue }
            // Another stand-in would have to pull the same tree.
            let follower = writes.followers.first { $0.copy.node == id }
            let isLagging =
                follower.map { $0.isLagging && !$0.hasPulled(since: now - min(now, settings.sessionTime)) } ?? false
            targets.append(id)
            healthy += isLagging || peer.suspectSince != nil ? 0 : 1
        }
        for copy in record?.complete ?? [] where copy != own && !targets.contains(copy.node) {
            targets.append(copy.node)
        }
        return targets
    }

    func hasDeclined(_ id: NodeID) -> Bool { now < (reigning?.declined[id] ?? 0) }

    /// Once all owners are complete, nobody else needs to be.
    private mutating func trim() {
        let owners = self.owners
        guard case .serving = reigning?.phase, let record, owners.contains(own.node),
            owners.allSatisfy({ id in record.complete.contains { $0.node == id } })
        else { return }
        strike(Set(record.complete.filter { !owners.contains($0.node) }))
    }

    /// It is sent nothing more until it is admitted again.
    mutating func dismissFollower(_ copy: CopyID) {
        strike([copy])
        writes.followers.removeAll { $0.copy == copy }
        if let session = reigning?.sessions.first(where: { $0.peer == copy.node }) { end(session) }
    }

    /// A copy has no room. It may hold what nobody else does, as after a split: that is fetched before it is dismissed
    /// (Cache rules 18, 22).
    mutating func surrendered(_ copy: CopyID) {
        guard view.peer(copy.node)?.copy == copy else { return }
        // It asks until it is dismissed, and reading it may take longer than that.
        if hasDeclined(copy.node), reigning?.session(with: copy.node) != nil { return }
        if case .yielding(copy, _, _) = reigning?.phase { keep() }
        dismissFollower(copy)
        reigning?.declined[copy.node] = now + settings.markTime
        reigning?.volunteers.insert(copy.node)
    }
}
