import Reactor

/// Connects the link table to the other cores.
extension ClusterCore {
    /// Passes on the services' frames, which are nearly all inputs, without the rest of a step. Returns nil for any
    /// other input.
    mutating func passServiceFrames(_ input: ClusterInput, at moment: Moment) -> [ClusterDirective]? {
        if case .link(.received(let connection, let frame)) = input, frame.type.isForService,
            let (peer, kind) = links.noteReceived(frame, on: connection, onlyIfUp: true)
        {
            membership.recordContact(peer, at: moment)
            return [.message(from: peer, over: kind, frame.type, frame.payload)]
        }
        guard case .send(let messages) = input else { return nil }
        send(messages, at: moment)
        if links.nextDeadline < (wakeAsked ?? .never) { scheduleWake() }
        return takeOutbox()
    }

    mutating func linkInput(
        _ input: LinkInput, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        switch phase {
        case .running, .leaving:
            if phase == .running, case .received(let connection, let frame) = input, frame.type == .hello {
                maybeAdmitNewerPeer(greeting: frame, on: connection, at: moment)
            }
            perform(links.step(input, at: moment, using: &random), at: moment)
            if wasUnknownToMember { reportRefusalChange() }
        case .created, .starting:
            // This node is not ready for connections. The peer will dial again.
            guard case .accepted(let connection, _) = input else { return }
            outbox.append(.link(.close(connection, afterWriting: false)))
        }
    }

    mutating func perform(_ directives: [LinkDirective], at moment: Moment) {
        for directive in directives {
            switch directive {
            case .dial, .write, .close: outbox.append(.link(directive))
            case .up(let peer, .control):
                wasLinked = true
                // The frame that proved the link is delivered in this step, and its receiver must know the link.
                reportLinkChanges()
                if conditionsHeld[.versionRefused] != nil { reconcileRefusedVersions(at: moment) }
                sendDepartures(to: peer.id, at: moment)
                perform(membership.linkUp(peer, at: moment), at: moment)
            case .down(let peer, .control, let evidence): linkDown(peer, evidence, at: moment)
            case .up(_, .bulk): break
            case .down(let peer, .bulk, _): outbox.append(.lost(peer.id))
            case .replaced(let peer, _): outbox.append(.relinked(peer.id))
            case .dialRefused(let peer): perform(membership.dialRefused(peer, at: moment), at: moment)
            case .deliver(let peer, let kind, let frame): route(frame, from: peer, over: kind, at: moment)
            case .undelivered(let peer, _, let frame): undelivered(frame, to: peer.id, at: moment)
            case .rejected(let peer, let rejection):
                outbox.append(.link(directive))
                rejected(peer, rejection, at: moment)
                reportRefusalChange()
            }
        }
    }

    private mutating func linkDown(_ peer: PeerIdentity, _ evidence: LinkEvidence, at moment: Moment) {
        let directives =
            switch evidence {
            case .reset, .ended: membership.linkBroke(peer, at: moment)
            case .goodbye: membership.saidGoodbye(peer, at: moment)
            case .replaced, .fault, .silence, .closed, .overflow: membership.linkClosed(peer, at: moment)
            }
        perform(directives, at: moment)
        outbox.append(.lost(peer.id))
        perform(requests.linkLost(peer.id), at: moment)
    }

    /// Passes a frame to the core that handles its type.
    private mutating func route(
        _ frame: Frame, from peer: PeerIdentity, over kind: LinkKind, at moment: Moment
    ) {
        switch frame.type {
        case .membership:
            guard let message = try? MembershipCodec.decode(frame.payload.span) else { return }
            handleMembership(message, from: peer, at: moment)
        case .request, .response, .cancel:
            membership.recordContact(peer, at: moment)
            perform(requests.handleFrame(frame, from: peer, at: moment), at: moment)
        case .replication, .records, .exchange, .state, .tags, .publish, .jobs:
            membership.recordContact(peer, at: moment)
            outbox.append(.message(from: peer, over: kind, frame.type, frame.payload))
        case .hello, .goodbye, .ping, .pong: preconditionFailure("\(frame.type) is the links' own")
        }
    }

    private mutating func undelivered(_ frame: Frame, to peer: NodeID, at moment: Moment) {
        if frame.type.isHandedBack {
            outbox.append(.unsent(frame.type, frame.payload, to: peer))
        } else {
            perform(requests.undelivered(frame, to: peer, .refused), at: moment)
        }
    }

    private mutating func rejected(_ peer: NodeID?, _ rejection: LinkRejection, at moment: Moment) {
        switch rejection.reason {
        case .uidConflict, .bootSuperseded:
            let id = rejection.isByPeer ? own.id : peer ?? own.id
            setCondition(.uidConflict, Self.conflictText(id), until: moment)
        case .notInRoster where rejection.isByPeer, .rosterOutdated where rejection.isByPeer && !wasLinked:
            setCondition(.rosterWithoutNode, "this node is not in the other nodes' roster", until: moment)
        case .version: reconcileRefusedVersions(at: moment)
        case .notInRoster, .unknown, .leaving, .replaced, .wrongCluster, .wrongIdentity,
            .noControl, .closed, .malformed, .rosterOutdated:
            break
        }
    }

    private mutating func reportRefusalChange() {
        guard wasUnknownToMember != isUnknownToMember else { return }
        wasUnknownToMember.toggle()
        outbox.append(.links)
    }

    /// Names the nodes whose latest attempt at a link this node refused for their version.
    private mutating func reconcileRefusedVersions(at moment: Moment) {
        let texts = links.peers.compactMap { peer -> String? in
            guard case .rejection(let rejection) = peer.obstacle, rejection.reason == .version, !rejection.isByPeer
            else { return nil }
            return "\(peer.node.id) is refused: \(rejection.detail)"
        }
        setCondition(.versionRefused, texts.isEmpty ? nil : texts.prefix(3).joined(separator: "; "), until: moment)
    }

    // MARK: Membership's frames

    mutating func send(_ message: MembershipMessage, to peer: NodeID, at moment: Moment) {
        let frame = Frame(type: .membership, payload: MembershipCodec.encode(message))
        if let write = links.write(frame, to: peer, .control, .gossip, at: moment) { outbox.append(.link(write)) }
    }

    // MARK: Service messages

    mutating func send(_ messages: [PeerMessage], at moment: Moment) {
        outbox.reserveCapacity(outbox.count + messages.count)
        for message in messages {
            let frame = Frame(type: message.type, payload: message.payload)
            let kind = availableLink(message.kind, to: message.to)
            let write = links.write(frame, to: message.to, kind, message.frameClass, at: moment)
            if let write {
                outbox.append(.link(write))
            } else if message.type.isHandedBack {
                outbox.append(.unsent(message.type, message.payload, to: message.to))
            }
        }
    }

    private func availableLink(_ wanted: LinkKind, to peer: NodeID) -> LinkKind {
        wanted == .bulk && links.peer(peer, .bulk) != nil ? .bulk : .control
    }

    // MARK: Requests

    mutating func ask(
        _ token: UInt64, of peer: NodeID, _ payload: [UInt8], deadline: MonotonicTime, over link: LinkKind,
        at moment: Moment
    ) {
        guard phase == .running else { return outbox.append(.answered(token, .noLink)) }
        let directives = requests.ask(token, of: peer, payload: payload, deadline: deadline, at: moment)
        perform(directives, over: availableLink(link, to: peer), at: moment)
    }

    mutating func perform(_ directives: [RequestDirective], over link: LinkKind = .control, at moment: Moment) {
        for directive in directives {
            switch directive {
            case .send(let frame, let peer):
                if let write = links.write(frame, to: peer, link, .request, at: moment) {
                    outbox.append(.link(write))
                } else {
                    perform(requests.undelivered(frame, to: peer, .noLink), at: moment)
                }
            case .answered(let token, let outcome): outbox.append(.answered(token, outcome))
            case .asked(let token, let peer, let payload, let deadline):
                outbox.append(.asked(token, from: peer, payload: payload, deadline: deadline))
            case .withdrawn(let token): outbox.append(.withdrawn(token))
            }
        }
    }
}
