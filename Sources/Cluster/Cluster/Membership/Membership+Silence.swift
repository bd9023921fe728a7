package import Reactor

/// From silence to unreachable.
///
///     0            suspectAfter / 2      suspectAfter               unreachableMin … unreachableMax
///     heard last   asked over relays     suspect, others are told   unreachable
///
/// The fewer nodes independently confirm the suspicion, the longer the last step takes (Lifeguard §IV-B). All times
/// count from the last sign of life that this node saw, and are multiplied while this node itself lags.
extension Membership {
    mutating func judgeSilence(using random: inout some RandomNumberGenerator) {
        guard isMember, !isLeaving else { return }
        for index in records.indices where records[index].isPresent {
            judgeRefusals(of: index)
            if let since = records[index].muteSince, now >= since + muteWait {
                records[index].muteSince = nil
                outbox.append(.closeLinks(records[index].id))
            }
            guard let since = records[index].silentSince else { continue }
            let silence = now.since(since)
            if silence >= relayWait, now >= nextRelay(of: index) { askRelays(for: index, using: &random) }
            if silence >= suspectWait { accuse(index, wasRefused: false, cause: .silence) }
            if records[index].state == .suspect, silence >= unreachableWait(of: index) {
                declareUnreachable(index, cause: .silence)
            }
        }
    }

    /// Sets `nextDeadline` to the earliest time at which a silence, a refusal, a round or an exchange is due.
    mutating func planDeadline() {
        var deadline = min(nextRoundAt, nextExchangeAt)
        defer { nextDeadline = max(deadline, now + .milliseconds(1)) }
        // A removed or leaving node judges no members.
        guard isMember, !isLeaving else { return }
        for index in records.indices where records[index].isPresent {
            if let refusedAt = records[index].refusedAt, !records[index].isRedialled {
                deadline = min(deadline, refusedAt + Self.refusalGap)
            }
            if let muteSince = records[index].muteSince { deadline = min(deadline, muteSince + muteWait) }
            guard let since = records[index].silentSince else { continue }
            let isSuspect = records[index].state == .suspect
            deadline = min(deadline, max(since + relayWait, nextRelay(of: index)))
            deadline = min(deadline, since + (isSuspect ? unreachableWait(of: index) : suspectWait))
        }
    }

    private var relayWait: Interval { settings.suspectAfter / 2 * health.multiplier }

    /// How long a member may answer only through relays before its link is closed and redialled: three heartbeats.
    /// Until then, frames written to that link are stuck.
    private var muteWait: Interval { 3 * settings.heartbeat * health.multiplier }

    private var suspectWait: Interval { settings.suspectAfter * health.multiplier }

    private func nextRelay(of index: Int) -> MonotonicTime {
        records[index].relayedAt.map { $0 + settings.heartbeat } ?? .zero
    }

    private func unreachableWait(of index: Int) -> Interval {
        // Only live members can confirm. With three or more, one confirmation gives half the reduction and three give
        // all of it.
        let confirmersMax = min(MemberClaim.accusersMax - 1, othersAlive(than: index))
        let confirmers = min(max(records[index].accusers.count - 1, 0), confirmersMax)
        return Self.unreachableWait(confirmers: confirmers, of: confirmersMax, settings) * health.multiplier
    }

    /// The silence after which a suspect becomes unreachable, when `confirmers` out of a possible `confirmersMax` have
    /// confirmed the first accusation: `max - (max - min) · log(confirmers + 1) / log(confirmersMax + 1)`.
    ///
    /// One heartbeat is added, up to `unreachableMax`: the member may have lived almost as long after its last one.
    package static func unreachableWait(
        confirmers: Int, of confirmersMax: Int, _ settings: MembershipSettings
    ) -> Interval {
        let shortest = settings.unreachableMin
        let longest = settings.unreachableMax
        let saved = (longest - shortest) * perMille(confirmers, of: confirmersMax) / 1_000
        return min(longest - saved + settings.heartbeat, longest)
    }

    /// `1000 · log(confirmers + 1) / log(confirmersMax + 1)` as a table, so that every machine gets the same result.
    private static func perMille(_ confirmers: Int, of confirmersMax: Int) -> UInt64 {
        switch (confirmers, confirmersMax) {
        case (0, _), (_, 0): 0
        case (1, 2): 631
        case (1, 3): 500
        case (2, 3): 792
        default: 1_000
        }
    }

    /// The number of live members other than this node and the one at `index`.
    func othersAlive(than index: Int) -> Int {
        records.indices.count { $0 != index && records[$0].state == .alive }
    }

    // MARK: Relays

    private mutating func askRelays(for index: Int, using random: inout some RandomNumberGenerator) {
        records[index].relayedAt = now
        var relays = records.indices.filter { $0 != index && records[$0].linked != nil && records[$0].state == .alive }
        let count = min(settings.indirectProbes, relays.count)
        for drawn in 0..<count {
            relays.swapAt(drawn, Int.random(in: drawn..<relays.count, using: &random))
            let ask = MembershipMessage.RelayedProbe(
                step: .ask, origin: own.id, target: records[index].id, askedAt: now, held: records[index].held)
            outbox.append(.send(.relay(ask), to: records[relays[drawn]].id))
        }
    }

    mutating func handleRelayedProbe(_ relay: MembershipMessage.RelayedProbe, from index: Int) {
        var next = relay
        switch relay.step {
        case .ask:
            guard relay.origin == records[index].id, relay.target != own.id, isLinked(relay.target) else { return }
            next.step = .probe
            outbox.append(.send(.relay(next), to: relay.target))
        case .probe:
            guard relay.target == own.id, !isLeaving else { return }
            handlePeerView(relay.held)
            next.step = .answer
            next.claim = ownClaim
            outbox.append(.send(.relay(next), to: records[index].id))
        case .answer:
            guard relay.target == records[index].id, let claim = relay.claim else { return }
            mergeClaim(claim, cause: .heard)
            guard relay.origin != own.id, isLinked(relay.origin) else { return }
            next.step = .result
            outbox.append(.send(.relay(next), to: relay.origin))
        case .result:
            guard relay.origin == own.id, let claim = relay.claim, claim.id == relay.target else { return }
            mergeClaim(claim, cause: .heard)
            recordRelayedContact(claim.identity, at: relay.askedAt)
        }
    }

    private func isLinked(_ id: NodeID) -> Bool { indexes[id].map { records[$0].linked != nil } ?? false }

    // MARK: Signs of life

    /// Records a frame that arrived on the member's own link.
    mutating func recordDirectContact(_ index: Int) {
        records[index].directAt = now
        records[index].muteSince = nil
        records[index].heardAt = now
        records[index].relayedAt = nil
        if records[index].isPresent { records[index].silentSince = isAllPairs ? now : nil }
    }

    /// Dates the sign of life to when the probe was sent, because the answer may have waited in a stalled relay.
    private mutating func recordRelayedContact(_ identity: PeerIdentity, at askedAt: MonotonicTime) {
        guard let index = indexes[identity.id], records[index].identity == identity, askedAt <= now else { return }
        records[index].heardAt = max(records[index].heardAt ?? .zero, askedAt)
        records[index].answeredAt = max(records[index].answeredAt ?? .zero, askedAt)
        if isAllPairs, records[index].muteSince == nil, let directAt = records[index].directAt, directAt < askedAt {
            records[index].muteSince = now
        }
        guard let since = records[index].silentSince, askedAt >= since else { return }
        records[index].silentSince = isAllPairs ? askedAt : nil
    }
}
