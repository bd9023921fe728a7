package import Reactor

/// Failure detection: SWIM (Das, Gupta and Motivala, 2002) with Lifeguard (Dadgar, Phillips and Currey, 2018), over the
/// existing links. A pure core: it takes messages and the time, and returns directives.
///
/// The members are exactly the roster nodes. In each round, every member sends a heartbeat to every other. Above
/// `allPairsMax` nodes it probes only some, so that the cost of a round stays constant. A silent member is probed
/// through relays, then suspected, then declared unreachable (`+Silence`). A broken link and refused dials are evidence
/// that speeds this up (`+Evidence`). Findings spread in heartbeats (`+Claims`).
///
/// Four rules protect live members from being declared unreachable:
/// 1. Only the member itself can refute a claim, with a higher incarnation. A node that still hears an accused member
///    tells it about the accusation instead of passing it on.
/// 2. A node suspects itself first: it accuses no member of being silent during its own stall.
/// 3. One broken link does not mean a dead member: answers through relays count.
/// 4. A node that was cut off has a stale view, so accusations over a new link are checked before they are believed.
///
/// The ordering differs from the paper's: claims are ordered by incarnation before state, and incarnations start at the
/// boot id, so a restart is noticed without a special state.
package struct Membership: Sendable {
    package let own: PeerIdentity
    package internal(set) var roster: Roster
    package var settings: MembershipSettings
    /// Data that the next heartbeats carry for other cores.
    package var payload: HeartbeatPayload

    /// This node's incarnation. It only increases.
    package internal(set) var incarnation: Incarnation
    package internal(set) var isLeaving = false
    package internal(set) var health = LocalHealth()
    /// The other nodes of the roster in ascending order of their ids.
    var records: [MemberRecord] = []
    /// Each node's index in `records`.
    var indexes: [NodeID: Int] = [:]
    var rumours = Rumours()

    /// The time of the current input.
    var now: MonotonicTime
    /// The latest time for the next `tick`. An input that arrives long after it reveals a stall.
    package internal(set) var nextDeadline: MonotonicTime
    var sequence: UInt64 = 0
    var lastRoundAt: MonotonicTime
    var nextRoundAt: MonotonicTime
    var nextExchangeAt: MonotonicTime
    /// Members to exchange the whole state with as soon as a round has room for it.
    var exchangesDue: [NodeID] = []
    /// The probe order in a large cluster, and the position of the next member to probe.
    var probeOrder: [NodeID] = []
    var nextProbe = 0
    /// Set after a stall. Until this time, a broken link means that the peer gave up on this node, not that it is gone.
    var mistrustsLinksUntil = MonotonicTime.zero
    var outbox: [MembershipDirective] = []

    /// The size limit for all claims in one heartbeat.
    package static let rumourBytesMax = 1_024
    /// The minimum time between the two refused dials that suffice as evidence without a third member.
    package static let refusalGap = Interval.milliseconds(50)

    package init(
        own: PeerIdentity, roster: Roster, settings: MembershipSettings, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        self.own = own
        self.roster = roster
        self.settings = settings
        payload = HeartbeatPayload(clock: 0, roster: roster.version, epoch: 0)
        incarnation = Incarnation(startingAt: own.boot)
        now = moment.monotonic
        lastRoundAt = now
        nextRoundAt = now
        nextDeadline = now
        // Jitter keeps nodes that start together from exchanging in lockstep.
        nextExchangeAt =
            now + .random(in: (settings.exchangeInterval / 2)...settings.exchangeInterval, using: &random)
        records = roster.nodes.filter { $0.id != own.id }.map { MemberRecord(id: $0.id) }
        indexRecords()
    }

    // MARK: State

    /// All roster nodes, including this one, sorted by id.
    package var members: [Member] {
        var members = records.map { record in
            Member(
                id: record.id, identity: record.identity, incarnation: record.incarnation, state: record.state,
                lag: record.lag, heardAgo: record.heardAt.map { now.since($0) }, wasRefused: record.wasRefused)
        }
        guard isMember else { return members }
        let index = members.firstIndex { $0.id > own.id } ?? members.endIndex
        members.insert(
            Member(
                id: own.id, identity: own, incarnation: incarnation, state: isLeaving ? .left : .alive,
                lag: health.lag, heardAgo: .zero),
            at: index)
        return members
    }

    /// Whether this node is in the current roster.
    package var isMember: Bool { roster.index(of: own.id) != nil }

    /// A node's state as seen from here, or nil if it is not in the roster.
    package func state(of id: NodeID) -> MemberState? {
        if id == own.id { return isMember ? (isLeaving ? .left : .alive) : nil }
        return indexes[id].map { records[$0].state }
    }

    /// Whether all pairs exchange heartbeats, so that any member's silence is meaningful.
    var isAllPairs: Bool { roster.nodes.count <= settings.allPairsMax }

    var ownClaim: MemberClaim {
        MemberClaim(identity: own, incarnation: incarnation, state: isLeaving ? .left : .alive)
    }

    func claim(about id: NodeID) -> MemberClaim? {
        id == own.id ? ownClaim : indexes[id].flatMap { records[$0].claim }
    }

    // MARK: Time

    /// Starts the rounds. The time spent waiting before this call does not count as a stall.
    package mutating func started(at moment: Moment) -> [MembershipDirective] {
        now = max(now, moment.monotonic)
        nextRoundAt = now
        nextDeadline = now
        return drainDirectives()
    }

    /// Does the work that is due. Call at `nextDeadline`; extra calls are harmless.
    package mutating func tick(
        at moment: Moment, using random: inout some RandomNumberGenerator
    ) -> [MembershipDirective] {
        advance(to: moment)
        judgeSilence(using: &random)
        if now >= nextRoundAt { beginRound(using: &random) }
        if now >= nextExchangeAt { beginExchange(using: &random) }
        planDeadline()
        return drainDirectives()
    }

    /// The worst lag of this node's loops since the last call.
    package mutating func lagged(_ lag: Interval, at moment: Moment) -> [MembershipDirective] {
        advance(to: moment)
        health.observe(lag: lag)
        if lag > settings.stallMax { recoverFromStall() }
        return drainDirectives()
    }

    /// Every entry point starts here. Any input that arrives long after `nextDeadline` means that the loop stalled, and
    /// the expected messages may still be unread in the sockets.
    mutating func advance(to moment: Moment) {
        now = max(now, moment.monotonic)
        let late = now.since(nextDeadline)
        health.observe(lag: late)
        if late > settings.stallMax {
            recoverFromStall()
            nextRoundAt = now
            nextDeadline = now
        }
    }

    /// Restarts the silence timers, because this node could hear nothing during the stall.
    private mutating func recoverFromStall() {
        mistrustsLinksUntil = now + settings.suspectAfter
        restartSilence()
    }

    mutating func restartSilence() {
        for index in records.indices where records[index].isPresent {
            records[index].silentSince = isAllPairs ? now : nil
            records[index].relayedAt = nil
            records[index].muteSince = nil
        }
    }

    // MARK: Roster and end

    package mutating func rosterChanged(_ new: Roster, at moment: Moment) -> [MembershipDirective] {
        advance(to: moment)
        let wasMember = isMember
        let wasAllPairs = isAllPairs
        roster = new
        let old = records
        records = new.nodes.filter { $0.id != own.id }.map { node in
            indexes[node.id].map { old[$0] } ?? MemberRecord(id: node.id)
        }
        for record in old where new.index(of: record.id) == nil {
            rumours.remove(record.id)
            exchangesDue.removeAll { $0 == record.id }
            outbox.append(.event(event(record.id, record.identity, record.incarnation, record.state, .left, .roster)))
            outbox.append(.closeLinks(record.id))
        }
        indexRecords()
        if wasMember != isMember {
            let states: (MemberState, MemberState) = isMember ? (.left, .alive) : (.alive, .left)
            if isMember { refute(above: incarnation) }
            outbox.append(.event(event(own.id, own, incarnation, states.0, states.1, .roster)))
        }
        if wasAllPairs != isAllPairs { restartSilence() }
        expediteRound()
        return drainDirectives()
    }

    package mutating func settingsChanged(_ new: MembershipSettings, at moment: Moment) -> [MembershipDirective] {
        advance(to: moment)
        let wasAllPairs = isAllPairs
        settings = new
        if wasAllPairs != isAllPairs { restartSilence() }
        expediteRound()
        return drainDirectives()
    }

    /// Tells every linked member that this node is leaving.
    package mutating func leave(at moment: Moment) -> [MembershipDirective] {
        advance(to: moment)
        guard !isLeaving else { return drainDirectives() }
        isLeaving = true
        for index in records.indices { sendHeartbeat(to: index) }
        return drainDirectives()
    }

    // MARK: Helpers

    private mutating func indexRecords() {
        indexes.removeAll(keepingCapacity: true)
        for index in records.indices { indexes[records[index].id] = index }
        probeOrder.removeAll()
        nextProbe = 0
    }

    func event(
        _ id: NodeID, _ identity: PeerIdentity?, _ incarnation: Incarnation, _ previous: MemberState,
        _ state: MemberState, _ cause: MemberEvent.Cause
    ) -> MemberEvent {
        MemberEvent(
            id: id, identity: identity, incarnation: incarnation, previous: previous, state: state, cause: cause)
    }

    mutating func drainDirectives() -> [MembershipDirective] {
        defer { outbox.removeAll() }
        return outbox
    }
}
