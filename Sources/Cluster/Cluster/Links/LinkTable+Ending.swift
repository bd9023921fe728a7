import Reactor

// How connections and links end.
extension LinkTable {
    // MARK: GOODBYE

    mutating func handleGoodbye(
        _ id: ConnectionID, _ reason: GoodbyeReason, _ session: Session, _ peerIndex: Int, _ kind: LinkKind,
        at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) {
        guard peers[peerIndex][kind].current == id else {
            // Both ends have said GOODBYE, so all written frames have arrived.
            return drop(id, afterWriting: true)
        }
        if reason == .replaced {
            // The replacement is not open here yet. Until it is, the peer keeps reading this connection.
            var session = session
            session.hasHeardGoodbye = true
            connections[id]?.phase = .open(session)
            connections[id]?.deadline = now + settings.retireTime
            return scheduleWake(at: now + settings.retireTime)
        }
        let wasUp = peers[peerIndex][kind].isUp
        drop(id, afterWriting: true)
        handleLinkLost(peerIndex, kind, session.peer, reason == .leaving ? .goodbye : .closed, at: now, using: &random)
        guard wasUp || reason != .closed else { return reportUnproven(session.peer.id) }
        guard reason == .leaving else {
            let detail = "closed by the peer: \(reason.explanation)"
            return outbox.append(
                .rejected(session.peer.id, LinkRejection(reason: reason, isByPeer: true, detail: detail)))
        }
        // A peer that is stopping will not be back right away.
        guard kind == .control, !isLeaving else { return }
        peers[peerIndex].control.wait = settings.redialMax / 2
        planRedial(to: peerIndex, .control, at: now, using: &random)
    }

    /// Retires a replaced connection. Reading continues until the peer has said GOODBYE too.
    mutating func retire(_ id: ConnectionID, _ peerIndex: Int, _ kind: LinkKind, at now: MonotonicTime) {
        guard var session = session(id) else { return }
        writeOwn(GoodbyeReason.replaced.frame, on: id)
        guard !session.hasHeardGoodbye else { return drop(id, afterWriting: true) }
        session.hasSaidGoodbye = true
        connections[id]?.phase = .open(session)
        connections[id]?.deadline = now + settings.retireTime
        connections[id]?.isOutdated = false
        scheduleWake(at: now + settings.retireTime)
    }

    /// Dials a replacement for a connection whose secret was removed.
    mutating func outdated(_ id: ConnectionID, at now: MonotonicTime) {
        guard let connection = connections[id] else { return }
        connections[id]?.isOutdated = true
        guard let session = session(id), !session.hasSaidGoodbye, let kind = connection.kind,
            let peerIndex = peerIndex(of: session.peer.id), peers[peerIndex][kind].current == id
        else { return }
        if connections[id]?.deadline == nil { connections[id]?.deadline = now + settings.outdatedTime }
        scheduleWake(at: now + settings.outdatedTime)
        peers[peerIndex][kind].dialAt = now
        dialWhatIsDue(peerIndex, kind, at: now)
    }

    // MARK: Closing

    mutating func closed(
        _ id: ConnectionID, _ cause: CloseCause, at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) {
        guard let connection = connections[id] else { return }
        guard let session = session(id), let kind = connection.kind, let peerIndex = peerIndex(of: session.peer.id)
        else {
            if id.isDialled, connection.kind == .control, let peerIndex = connection.peer.flatMap(peerIndex) {
                peers[peerIndex].obstacle = .closedUnheard
            }
            failGreeting(id, at: now, using: &random)
            connections[id] = nil
            return
        }
        connections[id] = nil
        guard peers[peerIndex][kind].current == id else { return }
        let evidence: LinkEvidence =
            switch cause {
            case .reset: session.hasHeardGoodbye ? .replaced : .reset
            case .ended: session.hasHeardGoodbye ? .replaced : .ended
            case .fault: .fault
            case .overflow: .overflow
            }
        handleLinkLost(peerIndex, kind, session.peer, evidence, at: now, using: &random)
    }

    /// Closes an open connection on this node's initiative.
    mutating func fail(
        _ id: ConnectionID, _ reason: GoodbyeReason, evidence: LinkEvidence, at now: MonotonicTime,
        using random: inout some RandomNumberGenerator
    ) {
        guard let session = session(id), let kind = connections[id]?.kind,
            let peerIndex = peerIndex(of: session.peer.id)
        else {
            return drop(id)
        }
        refuse(id, reason)
        guard peers[peerIndex][kind].current == id else { return }
        handleLinkLost(peerIndex, kind, session.peer, evidence, at: now, using: &random)
    }

    /// Takes down a link that has lost its connection, and schedules a redial. Losing control also ends bulk.
    private mutating func handleLinkLost(
        _ peerIndex: Int, _ kind: LinkKind, _ peer: PeerIdentity, _ evidence: LinkEvidence, at now: MonotonicTime,
        using random: inout some RandomNumberGenerator
    ) {
        markLinkDown(peerIndex, kind, peer, evidence)
        guard kind == .control || peers[peerIndex].control.current != nil, !isLeaving,
            peers[peerIndex][kind].dialled == nil
        else { return }
        planRedial(to: peerIndex, kind, at: now, using: &random)
    }

    private mutating func markLinkDown(
        _ peerIndex: Int, _ kind: LinkKind, _ peer: PeerIdentity, _ evidence: LinkEvidence
    ) {
        if kind == .control { end(peerIndex, .bulk, saying: .noControl, evidence: evidence) }
        peers[peerIndex][kind].current = nil
        if kind == .control { revision += 1 }
        guard peers[peerIndex][kind].isUp else { return }
        peers[peerIndex][kind].isUp = false
        peers[peerIndex][kind].statistics.losses[evidence, default: 0] += 1
        outbox.append(.down(peer, kind, evidence: evidence))
    }

    /// Ends a link without scheduling a redial. Ending control also ends bulk.
    mutating func end(_ peerIndex: Int, _ kind: LinkKind, saying reason: GoodbyeReason, evidence: LinkEvidence) {
        if kind == .bulk {
            peers[peerIndex].bulk.dialAt = nil
            if let dialled = peers[peerIndex].bulk.dialled {
                peers[peerIndex].bulk.dialled = nil
                drop(dialled)
            }
        }
        guard let current = peers[peerIndex][kind].current, let peer = session(current)?.peer else { return }
        refuse(current, reason)
        markLinkDown(peerIndex, kind, peer, evidence)
    }

    /// Says GOODBYE if the peer can still receive it, and forgets the connection.
    mutating func refuse(_ id: ConnectionID, _ reason: GoodbyeReason) {
        guard let connection = connections[id] else { return }
        switch connection.phase {
        case .dialling: drop(id)
        case .greeting, .accepted:
            writeOwn(reason.frame, on: id)
            drop(id, afterWriting: true)
        case .open(let session):
            if !session.hasSaidGoodbye { writeOwn(reason.frame, on: id) }
            drop(id, afterWriting: true)
        }
    }

    mutating func drop(_ id: ConnectionID, afterWriting: Bool = false) {
        connections[id] = nil
        outbox.append(.close(id, afterWriting: afterWriting))
    }

    // MARK: Time

    mutating func tick(at now: MonotonicTime, using random: inout some RandomNumberGenerator) {
        guard nextDeadline <= now else { return }
        nextDeadline = .never
        for id in connections.keys.sorted() { checkDeadlines(id, at: now, using: &random) }
        dialWhatIsDue(at: now)
        for peer in peers {
            for kind in LinkKind.allCases {
                if let dialAt = peer[kind].dialAt, peer[kind].dialled == nil { scheduleWake(at: dialAt) }
            }
        }
    }

    private mutating func checkDeadlines(
        _ id: ConnectionID, at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) {
        guard let connection = connections[id] else { return }
        if let deadline = connection.deadline {
            guard deadline > now else { return expired(id, connection, at: now, using: &random) }
            scheduleWake(at: deadline)
        }
        // No pings follow GOODBYE: the connection's own deadline ends it.
        guard let since = connection.unansweredSince, session(id)?.hasSaidGoodbye != true else { return }
        guard now < since + settings.silenceMax else {
            return fail(id, .closed, evidence: .silence, at: now, using: &random)
        }
        if now >= since + settings.silenceMax / 2, !connection.hasAsked, session(id) != nil {
            connections[id]?.hasAsked = true
            writeOwn(Frame(type: .ping), on: id)
        }
        scheduleWake(
            at: connections[id]?.hasAsked == true ? since + settings.silenceMax : since + settings.silenceMax / 2)
    }

    private mutating func expired(
        _ id: ConnectionID, _ connection: Connection, at now: MonotonicTime,
        using random: inout some RandomNumberGenerator
    ) {
        switch connection.phase {
        case .dialling: break
        case .greeting, .accepted: reject(id, .closed, "no HELLO arrived; \(Self.mtuHint)", at: now, using: &random)
        case .open(let session):
            // The connection is silent, unproven or outdated, or its replacement never opened.
            if connection.kind == .control, !session.hasSaidGoodbye, !session.hasHeardGoodbye,
                peer(session.peer.id) == nil
            {
                reportUnproven(session.peer.id)
            }
            let evidence: LinkEvidence = session.hasHeardGoodbye ? .replaced : .closed
            fail(id, session.hasHeardGoodbye ? .replaced : .closed, evidence: evidence, at: now, using: &random)
        }
    }

    private mutating func reportUnproven(_ peer: NodeID) {
        report(peer, LinkRejection(reason: .closed, isByPeer: false, detail: "only HELLO arrived; \(Self.mtuHint)"))
    }
}
