package import Cluster
import Reactor
import Replication
import TestSupport

/// A node's configuration: the roster in its file, and its seeded bug, if any.
package struct ClusterConfiguration: Sendable {
    package var roster: Roster
    package var mutant: Mutant?
    package var membership = MembershipSettings()
    /// The partitions that the node has replicas of. If empty, the cache is not simulated.
    package var partitions: [PartitionID] = []
    /// The number of entries that fit into the node's memory.
    package var entriesMax = 0
    /// False for a cluster whose upgrade is not finished.
    package var followsTermRules = false

    package var generation: Int { roster.generation }
}

/// A whole node: the shipping cores behind one loop of directives, as `ClusterShell` and `PeerLinks` have them, but on
/// the sockets, the disk and the clock of a `World`.
///
/// It decides nothing. Inputs wait in `inbox` in order; each is given to the core that it is for, and what that core
/// directs is done, or becomes the input of another. A further core (Raft) is one more property, one more case of
/// `Input`, and its directives in `+Directives`; see docs/internals/simulation.md. The replicas of the cache have a
/// loop of their own, `CacheNode`.
package struct ClusterProcess: SimulatedProcess {
    /// A pending input, tagged with the core that handles it.
    enum Input {
        case cluster(ClusterInput)
    }

    let machine: Int
    package let own: PeerIdentity
    package internal(set) var core: ClusterCore
    /// The epoch of the placement in force. Nil before the first placement.
    package internal(set) var epoch: UInt64?
    package internal(set) var isLeaving = false
    /// The events that the invariants have not checked yet.
    var news: [ClusterNews] = []
    var random: SeededRandom

    var inbox: [Input] = []
    var transport = ClusterTransport()
    var hold = SnapshotHold()
    /// Writes under way and what they keep.
    var rosterVersions: [UInt64: RosterVersion] = [:]
    var lastWrite: UInt64 = 0
    /// When the core wants to be woken.
    var coreWake: MonotonicTime?
    /// When the process is woken.
    private var timerAt: MonotonicTime = 0
    /// Told to stop: it leaves by then, or when nobody needs its partitions any more.
    private var leavesBy: MonotonicTime?
    var exitAt: MonotonicTime?
    var isStarted = false
    /// The operator's file as it was read again before the start.
    var file: Roster?
    /// The roster version of the operator's file that the core last received.
    var fileRead: RosterVersion
    /// The roster version last reported as news.
    var shownRoster: RosterVersion?
    var hasSavedRoster: Bool
    var mutation: Mutation
    /// Nil: it is left out.
    var cache: CacheNode?
    /// Nil also when the process is on its way out: then its replicas neither hear nor say anything.
    var runningCache: CacheNode? { exitAt == nil ? cache : nil }
    /// Something has changed that the replicas are to know.
    var hasNewSnapshot = false

    /// A node that was told to stop waits so long for its goodbyes to leave.
    static let farewell: Interval = 200
    /// `limits.drainTimeout`.
    static let drainTime: Interval = 10_000
    static let identityWrite: UInt64 = 1

    package init(_ start: ProcessStart<ClusterConfiguration>) {
        machine = start.machine
        var random = start.random
        let mutation = Mutation(start.configuration.mutant, machine: start.machine)
        let id = ClusterLayout.id(of: machine)
        let known = start.files[KeptFile.identity].flatMap(KeptFile.readIdentity)
        let uid = known?.uid ?? NodeUID(high: random.next(), low: random.next())
        let boot = mutation.boot(
            BootID(wall: start.moment.wall, after: known?.boot, using: &random), last: known?.boot)
        own = PeerIdentity(id: id, uid: uid, boot: boot)
        let saved = mutation.saved(start.files[KeptFile.roster]).flatMap { try? RosterText.read($0) }
        hasSavedRoster = saved != nil
        fileRead = start.configuration.roster.version
        core = ClusterCore(
            own: own, file: start.configuration.roster, saved: saved, settings: start.configuration.membership,
            at: start.moment, using: &random)
        self.random = random
        self.mutation = mutation
        if !start.configuration.partitions.isEmpty {
            cache = CacheNode(
                own: CopyID(node: id, boot: boot), partitions: start.configuration.partitions,
                entriesMax: start.configuration.entriesMax, followsTermRules: start.configuration.followsTermRules,
                mutation: CacheMutation(start.configuration.mutant), at: start.moment)
            if let file = start.files[KeptFile.snapshot] { try? cache?.load(file, formerBoot: known?.boot) }
        }
    }

    var clockLatest: UInt64 { core.clock.latest }

    package mutating func handle(
        _ event: ProcessEvent<ClusterConfiguration>, at moment: Moment, calls: inout [SystemCall]
    ) {
        if mutation.forgetsStalls { relive(until: moment, calls: &calls) }
        runningCache?.checkForStall(at: moment)
        switch event {
        case .started:
            lastWrite = Self.identityWrite
            calls.append(.persist(lastWrite, name: KeptFile.identity, KeptFile.writeIdentity(own)))
        case .timer: timerIsDue(at: moment, calls: &calls)
        case .accepted(let socket): transport.accepted(socket, into: &inbox)
        case .connected(let socket): transport.connected(socket, into: &inbox)
        case .dialFailed(let socket, let outcome): transport.dialFailed(socket, outcome, into: &inbox)
        case .received(let socket, let bytes): received(bytes, from: socket, at: moment, calls: &calls)
        case .congested(let socket): transport.setCongested(socket)
        case .drained(let socket): transport.drained(socket, calls: &calls)
        case .closed(let socket, let reason): transport.closed(socket, reason, into: &inbox)
        case .persisted(let token): isPersisted(token)
        case .reload(let configuration):
            if isStarted { inbox.append(.cluster(.file(configuration.roster))) } else { file = configuration.roster }
        case .terminate:
            cache?.beginStopping()
            leavesBy = moment.monotonic + (cache == nil ? 0 : Self.drainTime)
        case .asked([]): runningCache?.renewReadLeases()
        case .asked(let bytes):
            if let operation = try? CacheOperation(bytes) { runningCache?.submit(operation) }
        }
        work(at: moment, calls: &calls)
        leaveIfNeedless(at: moment, calls: &calls)
        endTurn(at: moment, calls: &calls)
    }

    private mutating func leaveIfNeedless(at moment: Moment, calls: inout [SystemCall]) {
        guard let leavesBy, moment.monotonic >= leavesBy || !(cache?.isNeeded ?? false) else { return }
        self.leavesBy = nil
        isLeaving = true
        exitAt = moment.monotonic + Self.farewell
        guard isStarted else { return }
        if let cache, cache.followsTermRules, !cache.replicas.isEmpty {
            lastWrite += 1
            calls.append(.persist(lastWrite, name: KeptFile.snapshot, cache.snapshot))
        }
        inbox.append(.cluster(.leave))
        work(at: moment, calls: &calls)
    }

    /// One frame at a time: what a core makes of it may close the connection, and then nothing more comes from there.
    private mutating func received(
        _ bytes: [UInt8], from socket: SocketID, at moment: Moment, calls: inout [SystemCall]
    ) {
        transport.received(bytes, from: socket)
        while let input = transport.nextInput(from: socket) {
            if case .closed = input { calls.append(.abort(socket)) }
            inbox.append(.link(input))
            work(at: moment, calls: &calls)
        }
    }

    private mutating func timerIsDue(at moment: Moment, calls: inout [SystemCall]) {
        if let exitAt, moment.monotonic >= exitAt { calls.append(.exit) }
        calls += mutation.dialsDue(at: moment.monotonic)
        if let wake = coreWake, moment.monotonic >= wake {
            coreWake = nil
            inbox.append(.cluster(.wake))
            inbox += mutation.echoesDue().map { .cluster($0) }
        }
        runningCache?.wake()
    }

    private mutating func isPersisted(_ token: UInt64) {
        if token == Self.identityWrite {
            isStarted = true
            inbox.append(.cluster(.start))
            if let file { inbox.append(.cluster(.file(file))) }
        } else if let version = rosterVersions.removeValue(forKey: token) {
            hasSavedRoster = true
            inbox.append(.cluster(.rosterSaved(version)))
        }
    }

    /// The loop: until no core has anything to do.
    mutating func work(at moment: Moment, calls: inout [SystemCall]) {
        var next = 0
        while next < inbox.count {
            switch inbox[next] {
            case .cluster(let input): step(input, at: moment, calls: &calls)
            }
            next += 1
        }
        inbox.removeAll(keepingCapacity: true)
    }

    /// Sends the replicas' messages in a batch.
    private mutating func endTurn(at moment: Moment, calls: inout [SystemCall]) {
        while let cache = runningCache {
            tellSnapshot(at: moment.monotonic)
            let messages = cache.endTurn()
            guard !messages.isEmpty else { break }
            inbox.append(.cluster(.send(messages)))
            work(at: moment, calls: &calls)
        }
        let wakes = [
            coreWake, leavesBy, exitAt, mutation.nextDial, runningCache?.nextWake,
            runningCache == nil ? nil : hold.until,
        ]
        guard let wake = wakes.compactMap({ $0 }).min() else { return }
        // Deadlines of replicas move with every input: a timer that comes too early costs less than one set anew.
        if cache != nil, wake >= timerAt, timerAt > moment.monotonic { return }
        timerAt = max(wake, moment.monotonic + 1)
        calls.append(.wake(at: timerAt))
    }

    private mutating func step(_ input: ClusterInput, at moment: Moment, calls: inout [SystemCall]) {
        var (input, moment) = (input, moment)
        guard mutation.admit(&input, at: &moment, of: core) else { return }
        if case .file(let roster) = input { fileRead = roster.version }
        for directive in core.step(input, at: moment, using: &random) {
            perform(directive, at: moment, calls: &calls)
        }
        if hasSavedRoster, core.roster.version != shownRoster {
            shownRoster = core.roster.version
            news.append(.roster(core.roster))
        }
    }

    /// Seeded bug: a loop that stood still goes through all the rounds it missed as if they were on time.
    private mutating func relive(until moment: Moment, calls: inout [SystemCall]) {
        while let wake = coreWake, wake < moment.monotonic {
            coreWake = nil
            inbox.append(.cluster(.wake))
            work(at: Moment(monotonic: wake, wall: moment.wall), calls: &calls)
        }
    }
}
