import Reactor

/// Tracks nodes that were removed from the roster but have not left yet.
///
/// Data that only they hold must reach other nodes first (cache rule: surplus replicas). So they keep their links and
/// heartbeats, although placement and the member lists already exclude them. There is no agreement protocol: each node
/// derives the departures from its previous roster or, after a start, from its disk and from the list sent on each new
/// link. A departure ends when the removed node says goodbye or its time runs out. A crash on either side does not end
/// it, because job partitions may need the removed node's vote.
extension ClusterCore {
    struct Departure: Sendable {
        let node: RosterNode
        let endsAt: MonotonicTime
    }

    /// Starts a departure for each present node that `roster` removes, and cancels it for each node that is back.
    mutating func beginDepartures(to roster: Roster, at moment: Moment) {
        departures.removeAll { roster.index(of: $0.node.id) != nil }
        guard departureTime > .zero else { return }
        for node in links.roster.nodes where roster.index(of: node.id) == nil && isPresent(node.id) {
            guard !departures.contains(where: { $0.node.id == node.id }) else { continue }
            departures.append(Departure(node: node, endsAt: moment.monotonic + departureTime))
        }
    }

    /// The nodes that depart once `roster` is in force. They are saved to disk before the roster.
    package func departingNodes(under roster: Roster) -> [RosterNode] {
        let known = formerPeers + departures.map(\.node) + links.roster.nodes.filter { isPresent($0.id) }
        var seen: Set<NodeID> = []
        return known.filter { roster.index(of: $0.id) == nil && seen.insert($0.id).inserted }
    }

    /// Called at startup. These nodes may still be running, so each gets the full departure time again.
    mutating func resumeDepartures(at moment: Moment) {
        defer { formerPeers = [] }
        guard departureTime > .zero, !formerPeers.isEmpty else { return }
        departures = departingNodes(under: roster).map { Departure(node: $0, endsAt: moment.monotonic + departureTime) }
        if !departures.isEmpty { applyRoster(roster, at: moment) }
    }

    /// Must come first on a new link: a peer that thinks these nodes are gone would take over partitions whose data
    /// only they hold.
    mutating func sendDepartures(to peer: NodeID, at moment: Moment) {
        for departure in departures where departure.node.id != peer && departure.endsAt > moment.monotonic {
            guard let claim = membership.claim(about: departure.node.id) else { continue }
            let timeLeft = departure.endsAt.since(moment.monotonic)
            send(.departing(.init(node: departure.node, timeLeft: timeLeft, claim: claim)), to: peer, at: moment)
        }
    }

    mutating func handleDeparture(_ told: MembershipMessage.Departure, from peer: PeerIdentity, at moment: Moment) {
        let id = told.node.id
        guard id != own.id, roster.index(of: id) == nil, !departures.contains(where: { $0.node.id == id }),
            roster.nodes.count + departures.count < Roster.nodesMax
        else { return }
        let time = min(told.timeLeft, departureTime)
        departures.append(Departure(node: told.node, endsAt: moment.monotonic + time))
        applyRoster(keeper.current, at: moment)
        let state = MembershipMessage.state(.init(claims: [told.claim], wantsReturn: false))
        perform(membership.handleMessage(state, from: peer, at: moment), at: moment)
    }

    /// A node with an old file would refuse the peers that it does not list, and work apart from them. So it treats one
    /// with a newer roster as departing, for the time that a fetch of that roster may take.
    mutating func maybeAdmitNewerPeer(greeting frame: Frame, on connection: ConnectionID, at moment: Moment) {
        guard let ownNode = roster[own.id], roster.nodes.count + departures.count < Roster.nodesMax,
            let peer = links.newerPeer(greeting: frame, on: connection, ownNode: ownNode)
        else { return }
        departures.append(Departure(node: peer, endsAt: moment.monotonic + RosterKeeper.fetchTimeout))
        applyRoster(keeper.current, at: moment)
    }

    mutating func endDepartures(at moment: Moment) {
        let ended = departures.filter { $0.endsAt <= moment.monotonic || membership.state(of: $0.node.id) == .left }
        guard !ended.isEmpty else { return }
        departures.removeAll { departure in ended.contains { $0.node.id == departure.node.id } }
        if departures.isEmpty { outbox.append(.departuresEnded) }
        applyRoster(keeper.current, at: moment)
    }

    /// Ends this node's own departure, once no partition needs it.
    mutating func depart(at moment: Moment) {
        guard departures.contains(where: { $0.node.id == own.id }) else { return }
        departures.removeAll { $0.node.id == own.id }
        outbox.append(.departuresEnded)
        for member in membership.members where member.id != own.id {
            perform(links.closeLinks(to: member.id, saying: .leaving, at: moment), at: moment)
        }
        applyRoster(keeper.current, at: moment)
    }

    private func isPresent(_ id: NodeID) -> Bool {
        guard let state = membership.state(of: id) else { return false }
        return state == .alive || state == .suspect
    }

    /// The nodes that links and membership deal with: the roster plus the departing nodes.
    func rosterWithDeparting(of roster: Roster) -> Roster {
        let staying = departures.prefix(Roster.nodesMax - roster.nodes.count)
        guard !staying.isEmpty else { return roster }
        return Roster(
            cluster: roster.cluster, generation: roster.generation, nodes: roster.nodes + staying.map(\.node),
            replicas: roster.replicas)
    }
}
