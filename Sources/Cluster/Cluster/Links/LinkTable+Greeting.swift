import Reactor

// The HELLO exchange: identifies the peer, checks compatibility, and picks between duplicate connections.
extension LinkTable {
    /// Longer than the packets of any usual network, including jumbo frames.
    private static let longPing = Frame(type: .ping, payload: [UInt8](repeating: 0, count: 10_000))
    static let mtuHint = "if it runs, long packets may be lost on the way: compare the MTU of both machines"

    mutating func accepted(_ id: ConnectionID, _ claimed: NodeID?, at now: MonotonicTime) {
        precondition(connections[id] == nil && !id.isDialled, "connection \(id.rawValue) was accepted")
        guard !isLeaving else { return outbox.append(.close(id, afterWriting: false)) }
        connections[id] = Connection(phase: .accepted, peer: claimed, deadline: now + settings.helloTimeout)
        scheduleWake(at: now + settings.helloTimeout)
    }

    mutating func greeted(
        _ id: ConnectionID, _ frame: Frame, at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) {
        guard let hello = try? Hello(frame) else {
            return reject(id, .malformed, "HELLO cannot be read", at: now, using: &random)
        }
        if let (reason, detail) = refusal(of: hello, on: id) {
            // A `PeerProbe` expects to be refused, so there is nothing to report.
            if hello.versions == Hello.probeVersions, !id.isDialled { return refuse(id, reason) }
            if reason == .uidConflict || reason == .bootSuperseded { connections[id]?.peer = hello.identity.id }
            return reject(id, reason, detail, at: now, using: &random)
        }
        guard let peerIndex = peerIndex(of: hello.identity.id), let connection = connections[id] else { return }
        guard let version = hello.version(with: Hello.versionsSpoken) else { return }
        let greeted = Session(peer: hello.identity, version: version)
        let kind = hello.kind
        let round = id.isDialled ? connection.round : hello.round
        connections[id]?.kind = kind
        connections[id]?.peer = hello.identity.id
        connections[id]?.round = round
        peers[peerIndex][kind].round = max(peers[peerIndex][kind].round, round)
        if let before = session(peers[peerIndex].control.current)?.peer, before.boot < hello.identity.boot {
            end(peerIndex, .control, saying: .replaced, evidence: .replaced)
        }
        guard let current = peers[peerIndex][kind].current else {
            return open(id, greeted, peerIndex, kind, at: now)
        }
        if isAbove(id, current, peer: hello.identity) {
            open(id, greeted, peerIndex, kind, at: now)
            retire(current, peerIndex, kind, at: now)
            if peers[peerIndex][kind].isUp { outbox.append(.replaced(hello.identity, kind)) }
        } else {
            lose(id, greeted, peerIndex, kind, at: now)
        }
    }

    /// The sender of a HELLO that is acceptable, except that only its own, newer roster lists it. That roster must have
    /// `ownNode` at its address, or a copy of the cluster that was started for a drill could capture this node. A node
    /// with links takes rosters only from those, or one new server with a wrong file could remove sound ones.
    func newerPeer(greeting frame: Frame, on id: ConnectionID, ownNode: RosterNode) -> RosterNode? {
        guard acceptsIntroductions, !peers.contains(where: \.control.isUp) else { return nil }
        guard case .accepted = connections[id]?.phase, let hello = try? Hello(frame), hello.kind == .control,
            let introduction = hello.introduction, introduction.isMeant(for: ownNode),
            refusal(of: hello, on: id)?.0 == .rosterOutdated,
            hello.roster.generation <= roster.generation + RosterKeeper.generationLeap
        else { return nil }
        return introduction.sender
    }

    /// Why a node below `versionRequired` is refused.
    static let outdatedText = "it runs an older release, which this node cannot work with"

    /// The reason to refuse this HELLO, or nil if it is acceptable.
    private func refusal(of hello: Hello, on id: ConnectionID) -> (GoodbyeReason, String)? {
        let peer = hello.identity
        if let known = connections[id]?.peer, known != peer.id {
            return (.wrongIdentity, "\(known) claims to be \(peer.id)")
        }
        guard hello.cluster == roster.cluster else { return (.wrongCluster, "it belongs to '\(hello.cluster)'") }
        guard hello.versions.upperBound >= versionRequired else { return (.version, Self.outdatedText) }
        guard hello.version(with: Hello.versionsSpoken) != nil else {
            return (.version, "it speaks versions \(hello.versions)")
        }
        guard peer.id != own.id else { return (.wrongIdentity, "\(peer.id) is this node's own id") }
        guard let peerIndex = peerIndex(of: peer.id) else {
            let isBehind = hello.roster.generation > roster.generation
            return (
                isBehind ? .rosterOutdated : .notInRoster,
                "its roster has generation \(hello.roster.generation), ours \(roster.generation)"
                    + (isBehind ? ": this node needs the newer cluster.json" : "")
            )
        }
        if let kind = connections[id]?.kind, kind != hello.kind {
            return (.malformed, "a \(kind) link was answered as \(hello.kind)")
        }
        guard let before = session(peers[peerIndex].control.current)?.peer else {
            return hello.kind == .bulk ? (.noControl, "there is no control link") : nil
        }
        guard before.uid == peer.uid else {
            return (.uidConflict, "another node with the id \(peer.id) is connected")
        }
        guard before.boot <= peer.boot else { return (.bootSuperseded, "\(peer.id) has restarted since") }
        guard hello.kind == .control || before.boot == peer.boot else {
            return (.noControl, "there is no control link to the current process of \(peer.id)")
        }
        return nil
    }

    /// Breaks the tie between two connections to the same process: true if `new` wins. Both ends pick the same one.
    private func isAbove(_ new: ConnectionID, _ old: ConnectionID, peer: PeerIdentity) -> Bool {
        guard let left = connections[new]?.round, let right = connections[old]?.round else { return true }
        guard left == right, new.isDialled != old.isDialled else { return left >= right }
        return new.isDialled == (own.uid < peer.uid)
    }

    private mutating func open(
        _ id: ConnectionID, _ session: Session, _ peerIndex: Int, _ kind: LinkKind, at now: MonotonicTime
    ) {
        if !id.isDialled { answer(id, kind) }
        connections[id]?.phase = .open(session)
        settleDials(id, peerIndex, kind)
        if peers[peerIndex][kind].isUp { peers[peerIndex][kind].statistics.replacements += 1 }
        peers[peerIndex][kind].current = id
        if kind == .control {
            revision += 1
            peers[peerIndex].lastVersion = session.version
            writeOwn(Self.longPing, on: id)
        }
        guard kind == .control, !peers[peerIndex].control.isUp else {
            return activateConnection(id, peerIndex, kind, at: now)
        }
        connections[id]?.deadline = now + settings.helloTimeout
        scheduleWake(at: now + settings.helloTimeout)
    }

    /// Takes a frame from `peer` as proof that long frames pass both ways.
    mutating func prove(_ peer: PeerIdentity, _ peerIndex: Int, at now: MonotonicTime) {
        guard !peers[peerIndex].control.isUp, let id = peers[peerIndex].control.current, session(id)?.peer == peer
        else {
            return
        }
        revision += 1
        activateConnection(id, peerIndex, .control, at: now)
    }

    /// Begins to write to the current connection of a link.
    private mutating func activateConnection(
        _ id: ConnectionID, _ peerIndex: Int, _ kind: LinkKind, at now: MonotonicTime
    ) {
        guard let session = session(id) else { return }
        if !session.hasHeardGoodbye { connections[id]?.deadline = nil }
        peers[peerIndex][kind].wait = .zero
        if kind == .control { peers[peerIndex].obstacle = nil }
        if !peers[peerIndex][kind].isUp {
            peers[peerIndex][kind].isUp = true
            peers[peerIndex][kind].statistics.connects += 1
            outbox.append(.up(session.peer, kind))
        }
        if connections[id]?.isOutdated == true { outdated(id, at: now) }
        guard kind == .control, peers[peerIndex].bulk.current == nil else { return }
        planDial(to: peerIndex, .bulk, in: .zero, at: now)
        dialWhatIsDue(peerIndex, .bulk, at: now)
    }

    private mutating func answer(_ id: ConnectionID, _ kind: LinkKind) {
        writeOwn(hello(kind, round: connections[id]?.round ?? 0), on: id)
    }

    /// Cancels further dials. A dial that has already sent HELLO is left to the tie-break, since the peer may have
    /// opened it by now.
    private mutating func settleDials(_ id: ConnectionID, _ peerIndex: Int, _ kind: LinkKind) {
        peers[peerIndex][kind].dialAt = nil
        guard let dialled = peers[peerIndex][kind].dialled else { return }
        if dialled == id {
            peers[peerIndex][kind].dialled = nil
        } else if case .dialling = connections[dialled]?.phase {
            peers[peerIndex][kind].dialled = nil
            drop(dialled)
        }
    }

    /// Ends the connection that lost the tie-break. If this node dialled it, the peer has opened it and may have
    /// written to it.
    private mutating func lose(
        _ id: ConnectionID, _ session: Session, _ peerIndex: Int, _ kind: LinkKind, at now: MonotonicTime
    ) {
        guard id.isDialled else { return refuse(id, .replaced) }
        peers[peerIndex][kind].dialled = nil
        connections[id]?.phase = .open(session)
        retire(id, peerIndex, kind, at: now)
        if let dialAt = peers[peerIndex][kind].dialAt { scheduleWake(at: dialAt) }
    }

    /// Refuses a connection and reports the reason.
    mutating func reject(
        _ id: ConnectionID, _ reason: GoodbyeReason, _ detail: String, at now: MonotonicTime,
        using random: inout some RandomNumberGenerator
    ) {
        let peer = connections[id]?.peer
        failGreeting(id, at: now, using: &random)
        refuse(id, reason)
        report(peer, LinkRejection(reason: reason, isByPeer: false, detail: detail))
    }

    /// `peer` is nil if the other end has not identified itself.
    mutating func report(_ peer: NodeID?, _ rejection: LinkRejection) {
        if let peer, let peerIndex = peerIndex(of: peer) { peers[peerIndex].obstacle = .rejection(rejection) }
        outbox.append(.rejected(peer, rejection))
    }

    /// Handles a dial that connected but failed in the HELLO exchange.
    mutating func failGreeting(
        _ id: ConnectionID, at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) {
        guard let kind = connections[id]?.kind, let peer = connections[id]?.peer, let peerIndex = peerIndex(of: peer),
            peers[peerIndex][kind].dialled == id
        else { return }
        peers[peerIndex][kind].dialled = nil
        guard isWanted(peers[peerIndex][kind]) else { return }
        planRedial(to: peerIndex, kind, at: now, using: &random)
    }
}
