import Reactor

/// Handles incoming messages and the claims that they carry.
extension Membership {
    /// Handles a membership message from `peer`.
    package mutating func handleMessage(
        _ message: MembershipMessage, from peer: PeerIdentity, at moment: Moment
    ) -> [MembershipDirective] {
        advance(to: moment)
        guard let index = admit(peer) else { return drainDirectives() }
        if records[index].identity == peer { recordDirectContact(index) }
        switch message {
        case .heartbeat(let heartbeat): handleHeartbeat(heartbeat, from: peer, index)
        case .relay(let relay): handleRelayedProbe(relay, from: index)
        case .exchange(let hash):
            if hash != viewHash { sendState(to: peer.id, wantsReturn: true) }
        case .state(let state):
            for claim in state.claims { handleGossip(claim, from: index) }
            if state.wantsReturn { sendState(to: peer.id, wantsReturn: false) }
        case .roster, .departing: break
        }
        return drainDirectives()
    }

    /// Counts any other frame from `peer` as a sign of life.
    package mutating func recordContact(_ peer: PeerIdentity, at moment: Moment) {
        advance(to: moment)
        guard let index = indexes[peer.id], records[index].identity == peer else { return }
        recordDirectContact(index)
    }

    private mutating func handleHeartbeat(
        _ heartbeat: MembershipMessage.Heartbeat, from peer: PeerIdentity, _ index: Int
    ) {
        mergeClaim(
            MemberClaim(identity: peer, incarnation: heartbeat.incarnation, state: heartbeat.state), cause: .heard)
        if records[index].identity == peer {
            recordDirectContact(index)
            records[index].lag = heartbeat.lag
        }
        for claim in heartbeat.claims { handleGossip(claim, from: index) }
        let isRefuted = handlePeerView(heartbeat.held)
        if heartbeat.wantsAnswer || isRefuted {
            sendHeartbeat(to: index)
        } else if records[index].state != heartbeat.state || records[index].incarnation > heartbeat.incarnation {
            sendExtraHeartbeat(index)
        }
    }

    // MARK: Admission

    /// The index of the peer's record. Nil if the peer is not a member, is older than a process that is still present,
    /// or uses the id of another node that is still heard.
    ///
    /// An older process is the original of a clone that has gone. It must wait while the clone is merely suspect, or
    /// the two would take turns.
    mutating func admit(_ peer: PeerIdentity) -> Int? {
        guard let index = indexes[peer.id] else { return nil }
        guard let known = records[index].identity, known != peer else { return index }
        if known.uid == peer.uid { return peer.boot > known.boot || !records[index].isPresent ? index : nil }
        guard !isStillHeard(index) else {
            outbox.append(.conflict(peer))
            return nil
        }
        return index
    }

    private func isStillHeard(_ index: Int) -> Bool {
        let record = records[index]
        guard record.isPresent, let heardAt = record.heardAt else { return false }
        if record.linked != nil, record.linked == record.identity { return true }
        return record.state == .alive && now < heardAt + settings.suspectAfter
    }

    /// Whether this node has just heard the member, directly or through relays (asked after `suspectAfter / 2`). If so,
    /// it knows better than any accuser.
    private func isFresh(_ index: Int) -> Bool {
        guard isAllPairs || records[index].state == .alive else { return false }
        if let directAt = records[index].directAt, now < directAt + settings.suspectAfter / 2 { return true }
        return records[index].answeredAt.map { now < $0 + settings.suspectAfter } ?? false
    }

    /// Whether a member's view may be stale. After a split it accuses everyone on the other side, at the incarnations
    /// that they still have. It is not believed until they have had time to refute that.
    private func mayBeBehind(_ index: Int) -> Bool {
        records[index].linkedAt.map { now < $0 + settings.unreachableMax } ?? true
    }

    /// Whether this node has evidence of its own, or already considers the member gone.
    private func isAccusedAlready(_ index: Int) -> Bool {
        !records[index].isPresent || records[index].refusedAt != nil
    }

    // MARK: Claims

    /// Handles a claim gossiped by `teller`.
    private mutating func handleGossip(_ claim: MemberClaim, from teller: Int) {
        guard claim.id == own.id || claim.state == .alive || claim.incarnation < .highest else { return }
        guard claim.id != own.id, claim.state == .suspect || claim.state == .unreachable,
            let index = indexes[claim.id], let held = records[index].claim, claim.identity == held.identity,
            claim.supersedes(held), isFresh(index) || (mayBeBehind(teller) && !isAccusedAlready(index))
        else { return mergeClaim(claim, cause: .rumour) }
        // Instead of accepting the claim, ask the member to refute it. If it is gone, its silence will show that.
        if claim.incarnation > held.incarnation { records[index].incarnation = claim.incarnation }
        expectSign(of: index)
        sendExtraHeartbeat(index, held: .init(state: claim.state, incarnation: claim.incarnation))
    }

    mutating func mergeClaim(_ claim: MemberClaim, cause: MemberEvent.Cause) {
        if claim.id == own.id { return handleClaimAboutSelf(claim) }
        guard let index = indexes[claim.id] else { return }
        guard let held = records[index].claim else { return apply(claim, to: index, cause: cause) }
        if held.identity.uid != claim.identity.uid, isStillHeard(index) { return }
        guard claim.supersedes(held) || (cause == .heard && isLastWord(claim, over: held)) else {
            if held.identity == claim.identity, held.incarnation == claim.incarnation, claim.state == .suspect {
                confirm(claim, of: index)
            }
            return
        }
        apply(claim, to: index, cause: cause)
    }

    /// A member at the highest incarnation cannot raise it to refute a claim. So gossip against it is ignored, and its
    /// own claim overrides this node's findings. Only a node that fabricates claims can push a member that far.
    private func isLastWord(_ claim: MemberClaim, over held: MemberClaim) -> Bool {
        claim.incarnation == .highest && claim.identity == held.identity && claim.state != held.state
    }

    /// Adds more accusers to a suspect, and checks again whether it is unreachable.
    private mutating func confirm(_ claim: MemberClaim, of index: Int) {
        guard records[index].state == .suspect, records[index].merge(claim.accusers) else { return }
        spread(claim.id)
        judgeRefusals(of: index)
        nextDeadline = now
    }

    /// Adopts a newer claim.
    mutating func apply(_ claim: MemberClaim, to index: Int, cause: MemberEvent.Cause) {
        let before = records[index]
        records[index].identity = claim.identity
        records[index].incarnation = claim.incarnation
        records[index].state = claim.state
        records[index].accusers = claim.accusers
        records[index].wasRefused =
            claim.state == .unreachable && claim.identity == before.identity
            && (before.wasRefused || before.accusers.contains { $0.wasRefused })
        if claim.state != .suspect { records[index].forgetRefusals() }
        if before.linked != nil, before.linked != claim.identity, before.identity != claim.identity {
            records[index].directAt = nil
        }
        timeSilence(of: index, since: before)
        spread(claim.id)
        if before.isPresent, claim.state == .unreachable { outbox.append(.closeLinks(claim.id)) }
        if before.state != claim.state || before.identity != claim.identity {
            outbox.append(
                .event(event(claim.id, claim.identity, claim.incarnation, before.state, claim.state, cause)))
        }
        if claim.state == .suspect { judgeRefusals(of: index) }
        nextDeadline = now
    }

    /// Updates the silence timer of a member whose claim has changed. A refutation counts as a sign of life.
    private mutating func timeSilence(of index: Int, since before: MemberRecord) {
        records[index].relayedAt = nil
        guard records[index].isPresent else {
            records[index].silentSince = nil
            return
        }
        let isNew = !before.isPresent || before.identity != records[index].identity
        switch records[index].state {
        case .alive:
            if isNew || before.state == .suspect { records[index].silentSince = isAllPairs ? now : nil }
        case .suspect:
            if isNew || records[index].silentSince == nil { records[index].silentSince = now }
            if !isAllPairs { probe(index) }
        case .unreachable, .left: break
        }
    }

    mutating func spread(_ id: NodeID) {
        rumours.add(id, tellings: Rumours.retransmitLimit(nodes: roster.nodes.count))
    }

    // MARK: Claims about this node

    private mutating func handleClaimAboutSelf(_ claim: MemberClaim) {
        guard claim.supersedes(ownClaim) else { return }
        refute(above: claim.incarnation)
    }

    /// Handles a peer's view of this node. Returns true if this node had to refute it.
    @discardableResult
    mutating func handlePeerView(_ held: MembershipMessage.HeldView) -> Bool {
        let isAccused = held.incarnation == incarnation && held.state.rawValue > ownClaim.state.rawValue
        guard isAccused || held.incarnation > incarnation else { return false }
        refute(above: held.incarnation)
        return true
    }

    /// Raises this node's incarnation, which no other node may do, and announces it in an early round.
    mutating func refute(above other: Incarnation) {
        incarnation = max(incarnation, other).next
        spread(own.id)
        expediteRound()
    }
}
