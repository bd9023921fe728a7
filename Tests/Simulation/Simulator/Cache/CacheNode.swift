import Cluster
import Reactor
import Replication
import TestSupport

/// The cache's part of a node: the shipping `Forwarder` and replicas of some partitions, with what their shells do for
/// them (`ReplicaHost`, `ReplicationHub`, `Coordinator`), on one loop and over naive stores.
///
/// It decides as little as they do. Whatever comes is followed by `endTurn`, which sends what the turn has come to. A
/// class, because nobody needs a second one and a process is passed around by value.
///
/// - `+Records`: what concerns all partitions: views, records, stalls.
/// - `+Requests`: the forwarder's host.
/// - `+Reads`: leases.
/// - `+Snapshot`: what a clean stop saves.
final class CacheNode {
    let own: CopyID
    let partitions: [PartitionID]
    var settings: ReplicationSettings
    let followsTermRules: Bool
    /// By place: the states from the snapshot.
    var savedStates: [Int: SavedReplicaState] = [:]
    let entriesMax: Int
    var mutation: CacheMutation
    var moment: Moment

    /// By the place of their partitions. Empty before the first view.
    var replicas: [PartitionReplica] = []
    var stores: [NaiveReplicaStore]
    /// Stamps changes.
    var clock: HybridClock
    private var deadlines: [MonotonicTime]
    private var isDirty: [Bool]
    private var serving: [Serving]
    var rerouted: [Int] = []
    var ended: [(token: WriteToken, end: WriteEnd)] = []

    private enum Serving {
        case no
        /// A primary epoch has begun, and the node trusts itself.
        case soon(since: MonotonicTime)
        case yes
    }

    // See `+Records`.
    var core: ReplicationCore
    var isTrusted = false
    var staleWindow = StaleWindow()

    // See `+Requests`.
    let forwarder: Forwarder
    var observer: (any ReplicaObserver)?
    /// Made by the operation that is running.
    var changes: [ReplicaEntry] = []
    /// The outcomes of writes that wait for copies.
    var waiting: [WriteToken: CacheOutcome] = [:]
    /// The deadline of the request that is being received, before any mutant has changed it.
    var deadlineAsSent: WallTime = 0
    var nextTickAt: MonotonicTime?
    /// The changes of lists that wait for a second node: the place of their partition, and when they were made.
    var seconds: [WriteToken: (index: Int, time: MonotonicTime)] = [:]
    /// By place: when a node last asked for a part of a tree, and which.
    var pulledAt: [Int: MonotonicTime] = [:]
    var lastPull: (keyHash: UInt64, start: Int) = (0, 0)

    // See `+Reads`.
    var readLeases: ReadLeases
    var majorityLease: MajorityLease
    var awaitingLease: Set<Int> = []

    /// For other nodes, in their order.
    var outbox = PeerOutbox(.replication, linkForLong: .control)
    var news: [CacheNews] = []
    /// Entries that comparisons have sent from here.
    var entriesMoved: UInt64 = 0
    /// Since when the memory is used up far beyond its budget.
    var fullSince: MonotonicTime?
    /// The pressures that followers have acknowledged since the last look at memory.
    var pressures: [NodeID: UInt8] = [:]

    /// A loop is looked at so often, if nothing else comes.
    private static let runInterval: Interval = 250
    private var nextRunAt: MonotonicTime = 0

    init(
        own: CopyID, partitions: [PartitionID], entriesMax: Int, followsTermRules: Bool, mutation: CacheMutation,
        at moment: Moment
    ) {
        self.followsTermRules = followsTermRules
        settings = mutation.settings
        self.entriesMax = entriesMax
        self.mutation = mutation
        self.own = own
        self.partitions = partitions
        self.moment = moment
        core = ReplicationCore(own: own, settings: mutation.settings, at: moment)
        readLeases = ReadLeases(loop: 0, loopCount: 1, settings: mutation.settings)
        majorityLease = MajorityLease(loop: 0, loopCount: 1, settings: mutation.settings)
        if followsTermRules { _ = core.setTermRules(.on) }
        stores = partitions.map { _ in NaiveReplicaStore() }
        clock = HybridClock(node: UInt16(ClusterLayout.machine(of: own.node) + 1))
        deadlines = partitions.map { _ in .never }
        isDirty = partitions.map { _ in false }
        serving = partitions.map { _ in .no }
        forwarder = Forwarder(loop: 0, of: 1, firstID: WriteID(high: own.boot.rawValue, low: 0))
        forwarder.connect(host: self, replicas: self)
    }

    /// Whether something here would be lost, or have fewer copies than it can have.
    var isNeeded: Bool { replicas.indices.contains { replicas[$0].isNeeded(stores[$0]) } }

    func localPartition(of partition: PartitionID) -> Int? { partitions.firstIndex(of: partition) }

    var now: MonotonicTime { moment.monotonic }

    // MARK: Replicas

    func begin(_ view: ReplicationView) {
        replicas = partitions.enumerated().map { index, partition in
            PartitionReplica(
                partition: partition, own: own, view: view.view(of: partition), settings: settings,
                savedState: savedStates[index], at: moment)
        }
        if isTrusted { trust() }
    }

    /// Asks a replica in place: a copy of it costs more than its answer.
    func ask<Answer>(_ index: Int, _ body: (inout PartitionReplica) -> Answer) -> Answer { body(&replicas[index]) }

    func step(
        _ index: Int, _ body: (inout PartitionReplica, inout NaiveReplicaStore) -> [ReplicaDirective]
    ) {
        if !mutation.forgetsGrants { replicas[index].readLeasesGranted = readLeases.granted }
        replicas[index].majorityLeasesGranted = majorityLease.granted
        for directive in body(&replicas[index], &stores[index]) { perform(directive, at: index) }
        let hiddenThrough = ask(index) { $0.cacheGrant.hiddenThrough }
        if hiddenThrough != nil, stores[index].hiddenThrough == nil { news.append(.forgets(partitions[index])) }
        if !mutation.showsUnproven { stores[index].hiddenThrough = hiddenThrough }
        deadlines[index] = replicas[index].nextDeadline
        noteServing(at: index)
        checkInvariants(at: index)
    }

    private func checkInvariants(at index: Int) {
        do { try replicas[index].checkInvariants() } catch { news.append(.broken(error)) }
    }

    private func noteServing(at index: Int) {
        let (isServing, isPrimary) = ask(index) { ($0.isServing, $0.isPrimary) }
        switch (serving[index], isServing) {
        case (.yes, true): break
        case (.soon(let since), true):
            serving[index] = .yes
            news.append(.serves(partitions[index], waited: now.since(since)))
        case (.no, true):
            serving[index] = .yes
            news.append(.serves(partitions[index], waited: 0))
        case (.soon, false) where isPrimary && isTrusted: break
        case (_, false): serving[index] = isPrimary && isTrusted ? .soon(since: now) : .no
        }
    }

    private func perform(_ directive: ReplicaDirective, at index: Int) {
        switch directive {
        case .send(let message, let peer, let kind):
            guard let message = mutation.outgoing(message, lastPull, stores[index]) else { return }
            if case .exchange(let exchange) = message.body { entriesMoved += UInt64(exchange.entries.count) }
            if case .exchanged(_, let entries) = message.body { entriesMoved += UInt64(entries.count) }
            ReplicationCodec.append(message, to: peer, over: kind, in: &outbox)
        case .publish(let record):
            news.append(.published(partitions[index], record))
            core.publish(record, of: partitions[index])
        case .routeChanged: rerouted.append(index)
        case .release(let token, let copies): ended.append((token, .held(copies: copies)))
        case .refuse(let token, let refusal): ended.append((token, .refused(refusal)))
        case .merge where mutation.mergesNoClock: break
        case .merge(let time): _ = clock.merge(Version(time: time, node: 0), now: moment.wall)
        case .dropped: break
        case .cleared: news.append(.cleared(partitions[index], through: stores[index].clearedThrough))
        }
    }

    /// Returns false if the write has to take the usual way.
    func writeSteadily(_ record: ReplicaRecord, token: WriteToken, at index: Int) -> Bool {
        guard let due = replicas[index].wroteSteadily(record, token: token, into: &outbox, at: moment) else {
            return false
        }
        deadlines[index] = due
        checkInvariants(at: index)
        return true
    }

    /// The same for a message, as a mutant has left it.
    func takeSteadily(_ message: ReplicationMessage, from sender: CopyID, at index: Int) -> Bool {
        let bytes = ReplicationCodec.encode(message)
        switch ReplicationCodec.steadyMessage(in: bytes.span) {
        case .record(let record, let position):
            guard
                let time = replicas[index].followSteadily(
                    record, at: position, from: sender, &stores[index], into: &outbox, at: moment)
            else { return false }
            perform(.merge(time: time), at: index)
        case .acknowledge(let position, let pressure):
            pressures[sender.node] = pressure
            guard let due = replicas[index].acknowledgedSteadily(position, by: sender, into: &ended, at: moment)
            else { return false }
            deadlines[index] = due
        case nil: return false
        }
        checkInvariants(at: index)
        return true
    }

    func note(dirty index: Int) { isDirty[index] = true }

    // MARK: Time

    /// Runs the work that is due.
    func wake() {
        if now >= nextRunAt {
            nextRunAt = now + Self.runInterval
            for index in replicas.indices where ask(index, { $0.isServing }) { expire(index) }
            lookAtMemory()
        }
        for index in replicas.indices where deadlines[index] <= now {
            let moment = moment
            step(index) { $0.tick(&$1, at: moment) }
        }
        perform(core.tick())
        tickRequests()
    }

    /// As the maintenance of a table does where the node is primary.
    private func expire(_ index: Int) {
        drop(
            stores[index].drops(through: moment.wall, leavesTombstones: replicas[index].dropsLeaveTombstones), at: index
        )
    }

    /// Applies and replicates drops that no client asked for.
    func drop(_ drops: [ReplicaEntry], at index: Int) {
        guard !drops.isEmpty else { return }
        for drop in drops { _ = stores[index].apply(drop) }
        replicas[index].dropped(drops)
        note(dirty: index)
    }

    var nextWake: MonotonicTime {
        min(nextRunAt, Self.deadline(of: &core), nextTickAt ?? .never, deadlines.min() ?? .never)
    }

    /// Asked after every event, and so without a copy.
    private static func deadline(of core: inout ReplicationCore) -> MonotonicTime { core.nextDeadline }

    /// Returns the messages for peers that this turn produced.
    func endTurn() -> [PeerMessage] {
        repeat {
            for index in replicas.indices where isDirty[index] {
                isDirty[index] = false
                let moment = moment
                step(index) { $0.flush(&$1, at: moment) }
            }
            tellRequests()
        } while isDirty.contains(true)
        let messages = outbox.drainMessages() + core.takeRecordMessages() + forwarder.takeOutput()
        do { try forwarder.checkInvariants() } catch { news.append(.broken(error)) }
        notePressure()
        if mutation.leavesNoTombstones { for index in stores.indices { stores[index].forgetTombstones(through: .max) } }
        return messages
    }
}
