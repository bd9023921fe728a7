package import Reactor

/// A cluster node as one core: links, membership, roster, clock and placement behind one directive loop.
///
/// Each part is a separate core that knows nothing of the others. An input goes to the core that handles it. That
/// core's directives are either passed out to the shell or turned into immediate calls to another core. So a step ends
/// when no work is left, and all the wiring is in `perform`.
///
/// To add a core (such as the cache's 1024 partitions or a Raft group), give it a stored property, a case in `route`
/// for its frames, a `perform` for its directives, and a deadline in `scheduleWake`. Pass it the events that it needs
/// (a lost member, a roster, a placement) where they are performed here. If its directives depend on a disk write, it
/// must hold them back until its own `…Saved` input, as `RosterKeeper` does. That way this core releases nothing early
/// and need not order the writes of different cores.
///
/// A node sends nothing until its first roster is on disk.
package struct ClusterCore: Sendable {
    package let own: PeerIdentity
    package internal(set) var membership: Membership
    package internal(set) var keeper: RosterKeeper
    package internal(set) var links: LinkTable
    package internal(set) var requests = RequestTable()
    /// Merges the time of every heartbeat. The clocks that stamp this node's writes start above `clock.latest`.
    package internal(set) var clock: HybridClock
    package internal(set) var placement: Placement
    /// Members whose clocks are so far ahead that their times are refused, sorted.
    package internal(set) var clocksAhead: [NodeID] = []
    /// For each member, including this node, the members whose clocks it reports as ahead.
    private var ahead: [NodeID: [NodeID]] = [:]
    /// Members whose clocks disagree with most others. All nodes reach the same verdict.
    package private(set) var clocksAstray: [NodeID] = []
    /// The wall clock of each other member that is present, minus this node's monotonic clock.
    package private(set) var clockOrigins: [NodeID: Int64] = [:]

    /// The longest that a removed node stays linked to hand off its data. With 0, it stays only until it has been sent
    /// the new roster.
    package var departureTime = Interval.zero
    /// Set before the start: the nodes of the saved roster, and those that were departing when this node stopped.
    package var formerPeers: [RosterNode] = []
    var departures: [Departure] = []

    var gate: JoinGate
    var phase = Phase.created
    /// When to retry saving the first roster after a failure.
    private var startAgainAt: MonotonicTime?
    /// Whether any peer has accepted this node since it started. If so, a peer that refuses it because of an older
    /// roster is just lagging.
    var wasLinked = false
    /// `isUnknownToMember` as the shell last learned it.
    var wasUnknownToMember = false
    /// When the next isolation check is due. Nil if this node has reached a peer or has no peers.
    var isolationDueAt: MonotonicTime?
    /// Since when each present member has been without a link, as of the last check.
    var unlinkedSince: [NodeID: MonotonicTime] = [:]
    var linksCheckedAt = MonotonicTime.zero
    var order: PlacementOrder
    /// When to recompute the placement. Nil if it is up to date.
    var placementDueAt: MonotonicTime?
    var placementMadeAt: MonotonicTime?
    var conditionsHeld: [ClusterCondition: Condition] = [:]
    var wakeAsked: MonotonicTime?
    /// The last `links.revision` reported to the shell.
    var linksTold: UInt64 = 0
    var outbox: [ClusterDirective] = []

    enum Phase: Sendable {
        case created
        /// The first roster is being saved.
        case starting
        case running
        case leaving
    }

    struct Condition: Sendable {
        let text: String
        /// When the condition expires, unless it is seen again.
        let endsAt: MonotonicTime?
    }

    /// A clock that was too far ahead is accepted again once it leads by at most this much. The hysteresis keeps its
    /// node from flapping.
    private static let clockReturnMax = HybridClock.aheadMax - .milliseconds(100)
    /// Milliseconds by which `clockOrigins` may be off, so that not every late heartbeat makes a new snapshot.
    private static let clockOriginSlack: Int64 = 250
    private static let startAgainTime = Interval.seconds(1)
    /// The minimum time between placements, so that a thousand members coming up one by one cause only a few.
    package static let placementGap = Interval.milliseconds(20)
    /// How long an intermittent condition lasts after it was last seen.
    static let conditionTime = Interval.seconds(30)

    package init(
        own: PeerIdentity, file: Roster, saved: Roster?, settings: MembershipSettings, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        self.own = own
        keeper = RosterKeeper(file: file, saved: saved)
        membership = Membership(
            own: own, roster: keeper.current, settings: settings, at: moment, using: &random)
        links = LinkTable(own: own, roster: keeper.current)
        let name = own.id.text
        clock = HybridClock(node: UInt16(truncatingIfNeeded: XXH3.hash(name.utf8.span, seed: 0)))
        gate = JoinGate(startingAt: moment.monotonic, patience: settings.suspectAfter)
        order = Self.order(of: keeper.current)
        placement = Placement(order: order, skipping: Set(keeper.current.nodes.map(\.id)).subtracting([own.id]))
    }

    // MARK: State

    /// The roster in force.
    package var roster: Roster { keeper.current }

    /// All roster nodes, including this one, sorted by id.
    package var members: [Member] {
        departures.isEmpty ? membership.members : membership.members.filter { roster.index(of: $0.id) != nil }
    }

    /// Nodes that were removed from the roster but are still linked. May include this one.
    package var departing: [Member] {
        departures.isEmpty ? [] : membership.members.filter { roster.index(of: $0.id) == nil && $0.isPresent }
    }

    /// Whether this node has heard of every other member or has stopped waiting. Once true, it stays true.
    package var isJoined: Bool { gate.isOpen }

    /// Identifies the control link to a member. The number changes whenever a sent frame may have been lost or may be
    /// overtaken by later ones. Nil if there is no link to the member's current process.
    package func linkNumber(of member: Member) -> UInt64? { member.identity.flatMap { links.connectionNumber(of: $0) } }

    /// The conditions that need attention now, sorted by name.
    package var conditions: [(condition: ClusterCondition, text: String)] {
        conditionsHeld.map { ($0.key, $0.value.text) }.sorted { $0.condition < $1.condition }
    }

    // MARK: The step

    package mutating func step(
        _ input: ClusterInput, at moment: Moment, using random: inout some RandomNumberGenerator
    ) -> [ClusterDirective] {
        if phase == .running, let directives = passServiceFrames(input, at: moment) { return directives }
        setHeartbeatPayload(moment)
        handle(input, at: moment, using: &random)
        if phase == .running || phase == .leaving { runWhatIsDue(at: moment, using: &random) }
        if let time = startAgainAt, time <= moment.monotonic {
            startAgainAt = nil
            perform(keeper.retry(), at: moment)
        }
        if case .wake = input { wakeAsked = nil }
        reportLinkChanges()
        scheduleWake()
        return takeOutbox()
    }

    mutating func reportLinkChanges() {
        guard links.revision != linksTold else { return }
        linksTold = links.revision
        outbox.append(.links)
    }

    mutating func takeOutbox() -> [ClusterDirective] {
        defer { outbox = [] }
        return outbox
    }

    private mutating func handle(
        _ input: ClusterInput, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        switch input {
        case .start: start(at: moment)
        case .wake: break
        case .link(let link): linkInput(link, at: moment, using: &random)
        case .file(let roster): handleRosterFile(roster, at: moment)
        case .settings(let settings): perform(membership.settingsChanged(settings, at: moment), at: moment)
        case .rosterSaved(let version): handleRosterSaved(version, at: moment)
        case .rosterNotSaved(let version, let reason):
            perform(keeper.notSaved(version, reason: reason), at: moment)
            if phase == .starting { startAgainAt = moment.monotonic + Self.startAgainTime }
        case .lag(let lateness): perform(membership.lagged(lateness, at: moment), at: moment)
        case .ask(let token, let peer, let payload, let deadline, let link):
            ask(token, of: peer, payload, deadline: deadline, over: link, at: moment)
        case .answer(let token, let payload):
            perform(requests.answer(token, payload: payload, at: moment), at: moment)
        case .send(let messages): send(messages, at: moment)
        case .versionRaised:
            for peer in links.outdatedPeers { perform(links.closeLinks(to: peer, at: moment), at: moment) }
        case .depart: depart(at: moment)
        case .leave: leave(at: moment)
        }
    }

    /// Sets the payload for heartbeats sent in this step.
    private mutating func setHeartbeatPayload(_ moment: Moment) {
        membership.payload = HeartbeatPayload(
            clock: clock.reading(now: moment.wall), roster: keeper.current.version, epoch: placement.epoch,
            wall: moment.wall, ahead: Array(clocksAhead.prefix(HeartbeatPayload.aheadMax)))
    }

    private mutating func runWhatIsDue(at moment: Moment, using random: inout some RandomNumberGenerator) {
        if links.nextDeadline <= moment.monotonic { linkInput(.tick, at: moment, using: &random) }
        if membership.nextDeadline <= moment.monotonic {
            perform(membership.tick(at: moment, using: &random), at: moment)
        }
        if requests.nextDeadline <= moment.monotonic { perform(requests.tick(at: moment), at: moment) }
        endConditions(at: moment.monotonic)
        watchIsolation(at: moment.monotonic)
        watchLinks(at: moment.monotonic)
        endDepartures(at: moment)
        if !gate.isOpen, gate.openIfDue(members, now: moment.monotonic) { outbox.append(.joined) }
        if let due = placementDueAt, due <= moment.monotonic { makePlacement(at: moment.monotonic) }
    }

    mutating func scheduleWake() {
        guard phase == .running || phase == .leaving else {
            if let startAgainAt { outbox.append(.wake(at: startAgainAt)) }
            return
        }
        var deadline = min(membership.nextDeadline, links.nextDeadline, requests.nextDeadline)
        if let placementDueAt { deadline = min(deadline, placementDueAt) }
        if let isolationDueAt { deadline = min(deadline, isolationDueAt) }
        if !gate.isOpen { deadline = min(deadline, gate.opensAt) }
        for departure in departures { deadline = min(deadline, departure.endsAt) }
        for condition in conditionsHeld.values {
            if let endsAt = condition.endsAt { deadline = min(deadline, endsAt) }
        }
        guard deadline != wakeAsked else { return }
        wakeAsked = deadline
        outbox.append(.wake(at: deadline))
    }

    // MARK: Start and end

    private mutating func start(at moment: Moment) {
        precondition(phase == .created, "started twice")
        phase = .starting
        perform(keeper.start(), at: moment)
        if keeper.pending == nil { beginRunning(at: moment) }
    }

    private mutating func beginRunning(at moment: Moment) {
        phase = .running
        resumeDepartures(at: moment)
        outbox.append(.roster(keeper.current))
        outbox.append(.placement(placement))
        perform(membership.started(at: moment), at: moment)
        perform(links.start(at: moment), at: moment)
    }

    private mutating func handleRosterSaved(_ version: RosterVersion, at moment: Moment) {
        let directives = keeper.handleSaved(version)
        if phase == .starting, keeper.current.version == version {
            membership.payload.roster = version
            perform(directives.filter { if case .adopted = $0 { false } else { true } }, at: moment)
            // The operator's file may have been reloaded since the cores were created.
            if membership.roster.version != version { applyRoster(keeper.current, at: moment) }
            beginRunning(at: moment)
        } else {
            perform(directives, at: moment)
        }
    }

    private mutating func leave(at moment: Moment) {
        guard phase == .running else { return }
        phase = .leaving
        perform(membership.leave(at: moment), at: moment)
        perform(links.leave(at: moment), at: moment)
    }

    // MARK: Roster

    private mutating func handleRosterFile(_ roster: Roster, at moment: Moment) {
        let (ruling, directives) = keeper.read(roster)
        outbox.append(.ruling(ruling))
        perform(directives, at: moment)
    }

    mutating func perform(_ directives: [RosterKeeper.Directive], at moment: Moment) {
        for directive in directives {
            switch directive {
            case .persist(let roster): outbox.append(.persist(roster))
            case .adopted(let roster): adopt(roster, at: moment)
            case .send(let message, let peer): send(.roster(message), to: peer, at: moment)
            case .condition(let condition, let text): setCondition(condition, text)
            }
        }
    }

    private mutating func adopt(_ roster: Roster, at moment: Moment) {
        membership.payload.roster = roster.version
        outbox.append(.roster(roster))
        let removed = links.roster.nodes.map(\.id).filter { roster.index(of: $0) == nil }
        for id in removed { perform(keeper.offer(to: id), at: moment) }
        beginDepartures(to: roster, at: moment)
        applyRoster(roster, at: moment)
    }

    /// Passes a roster to the cores. Placement comes last, because it depends on the new roster's members.
    mutating func applyRoster(_ roster: Roster, at moment: Moment) {
        order = Self.order(of: roster)
        setCondition(.rosterWithoutNode, roster.index(of: own.id) == nil ? "generation \(roster.generation)" : nil)
        setClocksAhead(clocksAhead.filter { roster.index(of: $0) != nil })
        let linked = rosterWithDeparting(of: roster)
        links.departing = Set(departures.map(\.node.id))
        perform(links.rosterChanged(linked, at: moment), at: moment)
        perform(membership.rosterChanged(linked, at: moment), at: moment)
        updateSkewedClocks()
        makePlacement(at: moment.monotonic)
    }

    // MARK: Membership

    mutating func perform(_ directives: [MembershipDirective], at moment: Moment) {
        for directive in directives {
            switch directive {
            case .send(let message, let peer): send(message, to: peer, at: moment)
            case .dialNow(let peer): perform(links.dialNow(peer, at: moment), at: moment)
            case .closeLinks(let peer): perform(links.closeLinks(to: peer, at: moment), at: moment)
            case .event(let event): handleMemberEvent(event, at: moment)
            case .conflict(let peer): setCondition(.uidConflict, Self.conflictText(peer.id), until: moment)
            }
        }
    }

    private mutating func handleMemberEvent(_ event: MemberEvent, at moment: Moment) {
        outbox.append(.event(event))
        let isPresent = event.state == .alive || event.state == .suspect
        if !isPresent {
            setClocksAhead(clocksAhead.filter { $0 != event.id })
            setAhead([], of: event.id)
            clockOrigins[event.id] = nil
        }
        guard isPresent != (event.previous == .alive || event.previous == .suspect) else { return }
        updateSkewedClocks()
        let due = max(moment.monotonic, placementMadeAt.map { $0 + Self.placementGap } ?? .zero)
        placementDueAt = min(placementDueAt ?? due, due)
    }

    /// Handles a `membership` frame.
    mutating func handleMembership(
        _ message: MembershipMessage, from peer: PeerIdentity, at moment: Moment
    ) {
        if case .roster(let roster) = message {
            membership.recordContact(peer, at: moment)
            return perform(keeper.handleMessage(roster, from: peer.id, at: moment.monotonic), at: moment)
        }
        if case .departing(let departure) = message { return handleDeparture(departure, from: peer, at: moment) }
        // Membership ignored a wiped node's link if it came up while the node's predecessor was still being heard.
        if !membership.isLinked(to: peer), links.peer(peer.id) == peer {
            perform(membership.linkUp(peer, at: moment), at: moment)
        }
        if case .heartbeat(let heartbeat) = message {
            _ = clock.merge(Version(time: heartbeat.payload.clock, node: 0), now: moment.wall)
            compareClock(heartbeat.payload.wall, of: peer.id, at: moment)
            setAhead(heartbeat.payload.ahead, of: peer.id)
            perform(
                keeper.handleAnnouncement(heartbeat.payload.roster, from: peer.id, at: moment.monotonic), at: moment)
        }
        perform(membership.handleMessage(message, from: peer, at: moment), at: moment)
    }

    // MARK: Clock

    /// Cache rule: clock skew.
    private mutating func compareClock(_ wall: WallTime, of peer: NodeID, at moment: Moment) {
        let origin = Int64(min(wall, .hybridEnd).milliseconds) - Int64(moment.monotonic.milliseconds)
        if clockOrigins[peer].map({ abs($0 - origin) > Self.clockOriginSlack }) ?? true {
            clockOrigins[peer] = origin
            outbox.append(.clocks)
        }
        let wasAhead = clocksAhead.contains(peer)
        let isAhead = wall > moment.wall + (wasAhead ? Self.clockReturnMax : HybridClock.aheadMax)
        guard isAhead != wasAhead else { return }
        setClocksAhead(isAhead ? (clocksAhead + [peer]).sorted() : clocksAhead.filter { $0 != peer })
    }

    private mutating func setClocksAhead(_ ids: [NodeID]) {
        guard ids != clocksAhead else { return }
        clocksAhead = ids
        setAhead(ids, of: own.id)
        let names = ids.map(\.text).joined(separator: ", ")
        setCondition(
            .clockAhead,
            ids.isEmpty
                ? nil : "over \(HybridClock.aheadMax) ms ahead of this node's clock: \(names); their times are refused")
    }

    /// Records which clocks a member, possibly this node, reports as ahead.
    private mutating func setAhead(_ ids: [NodeID], of id: NodeID) {
        guard ids != (ahead[id] ?? []) else { return }
        ahead[id] = ids.isEmpty ? nil : ids
        updateSkewedClocks()
    }

    /// Called whenever a member's report on the clocks changes, or a member comes or goes.
    private mutating func updateSkewedClocks() {
        guard !ahead.isEmpty || !clocksAstray.isEmpty else { return }
        let astray = ClockVerdict.skewedNodes(among: members.filter(\.isPresent).map(\.id), ahead: ahead)
        guard astray != clocksAstray else { return }
        clocksAstray = astray
        let names = clocksAstray.map(\.text).joined(separator: ", ")
        setCondition(
            .clockAstray,
            clocksAstray.isEmpty
                ? nil : "over \(HybridClock.aheadMax) ms from the clocks of most others, and serving nothing: \(names)")
    }

    // MARK: Placement

    private static func order(of roster: Roster) -> PlacementOrder {
        PlacementOrder(
            nodes: roster.nodes.map { PlacementNode(id: $0.id, weight: $0.weight, zone: $0.zone) },
            replicas: roster.replicas, seed: PlacementSeed(clusterName: roster.cluster))
    }

    private mutating func makePlacement(at now: MonotonicTime) {
        placementDueAt = nil
        placementMadeAt = now
        let absent = members.filter { !$0.isPresent }.map(\.id)
        let made = Placement(order: order, skipping: Set(absent))
        guard made != placement else { return }
        placement = made
        outbox.append(.placement(made))
    }

    // MARK: Conditions

    /// Raises a condition, or clears it if `text` is nil. Given a `moment`, the condition expires `conditionTime` after
    /// it unless raised again.
    mutating func setCondition(_ condition: ClusterCondition, _ text: String?, until moment: Moment? = nil) {
        let before = conditionsHeld[condition]?.text
        conditionsHeld[condition] = text.map {
            Condition(text: $0, endsAt: moment.map { $0.monotonic + Self.conditionTime })
        }
        if before != text { outbox.append(.condition(condition, text: text)) }
    }

    private mutating func endConditions(at now: MonotonicTime) {
        for condition in ClusterCondition.allCases {
            if let endsAt = conditionsHeld[condition]?.endsAt, endsAt <= now { setCondition(condition, nil) }
        }
    }

    static func conflictText(_ id: NodeID) -> String {
        "a second node claims the id \(id) while the first is still running"
    }
}
