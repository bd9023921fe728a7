import Cluster
import Reactor
import Replication
import TestSupport

/// Watches the replicas of one run, and what their clients are told. Knows what no node does: the true time, who died,
/// what every table holds.
///
/// - after each turn: changes as they are made and answered;
/// - twice a second: which node is primary, and on how many nodes everything is;
/// - at the end: that copies are equal, and the history of the clients (`+History`).
final class CacheInvariants {
    typealias CacheWorld = World<ClusterProcess>
    typealias CacheMachine = Machine<ClusterProcess>

    let partitions: [PartitionID]
    let clients: CacheClients
    let cluster: ClusterInvariants
    let troubles: CacheTroubles
    private(set) lazy var lists = ListInvariants(self)
    /// Processes that ended, in their order.
    private(set) var deaths: [(time: SimulatedTime, machine: Int)] = []
    /// By place of the partition: when all its copies were found to hold everything, and how many they were.
    private(set) var settled: [[(time: SimulatedTime, holders: Int)]]
    /// When a partial primary epoch was published.
    private(set) var partials: [[SimulatedTime]]
    /// The past and present primaries of each partition, with the start of each primary epoch.
    private(set) var wasPrimaryBefore: [[(time: SimulatedTime, machine: Int)]]
    /// Entries that comparisons have sent, in all and by process.
    private(set) var entriesMoved: UInt64 = 0
    private var moved: [(boot: Int, entries: UInt64)]
    private var wasQuiet = false
    /// Whether `noWayBack` is checked.
    let neverGoesBack: Bool
    /// By place: when a primary has hidden or cleared entries that it could not prove.
    private(set) var forgettings: [[SimulatedTime]]
    /// When a node last gave up a copy for want of memory: it takes none of that partition for a minute.
    private(set) var surrenderedAt: SimulatedTime?
    private var takeovers: Takeovers
    /// By place: the last primary that handed over, and the record with which it did.
    private(set) var handovers: [Int: (from: CopyID, record: PartitionRecord)] = [:]
    /// The last version that each write operation produced.
    private var executions: [UInt64: Version] = [:]
    /// Since when two nodes both serve a partition that hear each other.
    private var rivalsSince: [Rivals: SimulatedTime] = [:]

    private struct Rivals: Hashable {
        let localPartition: Int
        let first: Int
        let second: Int
    }

    init(
        partitions: [PartitionID], clients: CacheClients, cluster: ClusterInvariants, schedule: FaultSchedule,
        neverGoesBack: Bool
    ) {
        self.neverGoesBack = neverGoesBack
        forgettings = partitions.map { _ in [] }
        self.partitions = partitions
        self.clients = clients
        self.cluster = cluster
        troubles = CacheTroubles(schedule, machines: cluster.watches.count - ClusterSimulation.spares)
        settled = partitions.map { _ in [] }
        moved = cluster.watches.map { _ in (0, 0) }
        partials = partitions.map { _ in [] }
        wasPrimaryBefore = partitions.map { _ in [] }
        takeovers = Takeovers(partitions: partitions.count)
    }

    func fail(_ invariant: Invariant, _ world: CacheWorld, _ text: @autoclosure () -> String) {
        cluster.fail(invariant, world, text())
    }

    func name(_ machine: Int) -> String { "n\(machine + 1)" }

    func localPartition(of partition: PartitionID) -> Int { partitions.firstIndex(of: partition)! }

    // MARK: After each turn

    func check(at machine: CacheMachine, in world: CacheWorld) {
        guard let cache = machine.process?.cache, !cache.news.isEmpty else { return }
        let news = cache.news
        cache.news.removeAll(keepingCapacity: true)
        for item in news {
            switch item {
            case .executed(let number, let deadline, let version, let before):
                checkExecution(number, deadline, version, before, machine, world)
            case .held(let number, let version, let copies):
                checkHolders(number, version, copies, world)
                checkCopies(number, version, machine, cache, world)
                lists.acknowledged(number, version, copies: copies, world)
            case .listsChanged(let number, let versions, let hearsMajority):
                lists.changed(number, versions, hearsMajority: hearsMajority, world)
            case .heldAlone(let number): fail(.secondNode, world, "\(clients.history[Int(number) - 1])")
            case .answered(let number, let answer): self.answered(number, answer, world)
            case .published(let partition, let record):
                world.trace.note(
                    .news, machine: machine.index, record.primaryEpoch.rawValue << 16 | UInt64(record.edit),
                    at: world.now,
                    "\(partition.rawValue): \(record.text)")
                if record.isPartial { partials[localPartition(of: partition)].append(world.now) }
                wasPrimaryBefore[localPartition(of: partition)].append(
                    (world.now, ClusterLayout.machine(of: record.primary.node)))
                if record.primary != cache.own { handovers[localPartition(of: partition)] = (cache.own, record) }
                takeovers.note(record, at: localPartition(of: partition), by: cache.own)
            case .serves(let partition, let waited):
                checkTakeover(localPartition(of: partition), waited, machine, cache, world)
            case .broken(let broken): fail(.soundCores, world, "n\(machine.index + 1): \(broken.rule)")
            case .forgets(let partition), .cleared(let partition, _):
                world.trace.note(.news, machine: machine.index, at: world.now, "\(partition.rawValue): \(item)")
                forgettings[localPartition(of: partition)].append(world.now)
                if !troubles.mayForget(at: world.now), !hasSurrendered(world) {
                    fail(.rightlyForgotten, world, "\(name(machine.index)): \(item)")
                }
            case .surrendered: surrenderedAt = world.now
            }
        }
    }

    /// Before it serves, a new primary fetches the writes that the dead one sent to only some copies
    /// (cache rule: catch-up).
    private func checkTakeover(
        _ localPartition: Int, _ waited: Interval, _ machine: CacheMachine, _ cache: CacheNode, _ world: CacheWorld
    ) {
        guard takeovers.claimed[localPartition] == cache.own, waited < ReplicationSettings().fetchTime,
            // After a split, the other side's writes can reach the surviving nodes at any moment.
            !troubles.mayBeArriving(at: world.now)
        else { return }
        for other in world.machines where other !== machine {
            guard let peer = other.process?.cache, peer.isTrusted, let seen = cache.core.view?.peer(peer.own.node),
                seen.isPresent, seen.link != nil, seen.boot == peer.own.boot,
                areWell(machine.index, other.index, for: CacheBounds.hearingMin, world)
            else { continue }
            let missing = peer.stores[localPartition].held.values.filter { entry in
                let use = CacheLayout.use(of: entry.keyHash)
                guard !entry.isTombstone, use == .register || use == .counter,
                    entry.version > cache.stores[localPartition].clearedThrough
                else { return false }
                return cache.stores[localPartition].held[entry.keyHash].map { $0.version < entry.version } ?? true
            }
            guard let entry = missing.min(by: { $0.keyHash < $1.keyHash }) else { continue }
            fail(
                .fetchedFirst, world,
                "\(name(machine.index)) serves \(partitions[localPartition].rawValue) after \(waited) ms without "
                    + "\(missing.count) entries of \(name(other.index)), one of \(entry.version)")
        }
    }

    /// Whether nothing has been wrong with two machines, or between them, for so many milliseconds.
    private func areWell(_ first: Int, _ second: Int, for time: UInt64, _ world: CacheWorld) -> Bool {
        [world.wellSince(first), world.wellSince(second), world.wellSince(between: first, and: second)]
            .allSatisfy { since in since.map { world.now.since($0) >= time * 1_000 } ?? false }
    }

    private func checkExecution(
        _ number: UInt64, _ deadline: WallTime, _ version: Version, _ before: Version?, _ machine: CacheMachine,
        _ world: CacheWorld
    ) {
        let exchange = clients.history[Int(number) - 1]
        let earlier = executions.updateValue(version, forKey: number)
        if let earlier, earlier == before, !isSplit(exchange.place, since: exchange.startedAt, world) {
            explain(exchange, until: world.now, world)
            fail(.doneOnce, world, "\(name(machine.index)) has done it, and does it over \(earlier): \(exchange)")
        }
        guard !troubles.areClocksApart(at: world.now) else { return }
        if let before, version <= before {
            explain(exchange, until: world.now, world)
            fail(
                .newerWrites, world,
                "\(name(machine.index)) stamps \(version) over \(before): \(exchange)")
        }
        let wall = world.moment(on: exchange.machine).wall
        if wall > deadline + CacheBounds.lateMax {
            explain(exchange, until: world.now, world)
            fail(
                .lateWrites, world,
                "\(name(machine.index)) does what was given up \(wall.since(deadline)) ms ago: \(exchange)")
        }
    }

    /// Whether two may have been primary of the key's partition, each without what the other knew.
    private func isSplit(_ key: CacheClients.Place, since start: SimulatedTime, _ world: CacheWorld) -> Bool {
        troubles.wasSplit(from: start, to: world.now)
            || partials[localPartition(of: key.partition)].contains { $0 >= start }
    }

    /// Whether a primary has hidden or cleared the partition's entries since then.
    func hasForgotten(_ partition: PartitionID, since start: SimulatedTime) -> Bool {
        forgettings[localPartition(of: partition)].contains {
            $0.after(milliseconds: HybridClock.aheadMax.milliseconds) >= start
        }
    }

    private func isCleared(_ version: Version, at localPartition: Int, _ world: CacheWorld) -> Bool {
        world.machines.contains { $0.process?.cache?.stores[localPartition].clearedThrough ?? .zero >= version }
    }

    /// Every node counted as a copy holds the write, or has died since.
    private func checkHolders(_ number: UInt64, _ version: Version, _ copies: Int, _ world: CacheWorld) {
        let exchange = clients.history[Int(number) - 1]
        let (key, localPartition) = (exchange.operation.key, localPartition(of: exchange.operation.partition))
        guard CacheLayout.use(of: key) != .spare, CacheLayout.use(of: key) != .ending else { return }
        let holders = world.machines.count { machine in
            machine.process?.cache?.stores[localPartition].held[key].map { $0.version >= version } ?? false
        }
        let died = Set(deaths.lazy.filter { $0.time >= exchange.startedAt }.map(\.machine)).count
        if holders + died < copies, !isCleared(version, at: localPartition, world) {
            explain(exchange, until: world.now, world)
            for machine in world.machines {
                guard let cache = machine.process?.cache else { continue }
                let held = cache.stores[localPartition].held[key].map { "\($0.version)" } ?? "nothing"
                let record = cache.replicas.isEmpty ? nil : cache.replicas[localPartition].record
                world.trace.note(
                    .news, machine: machine.index, at: world.now, "holds \(held) in \(record?.text ?? "no record")")
            }
            fail(.countedCopies, world, "\(holders) nodes hold what \(copies) are said to: \(exchange)")
        }
    }

    private func answered(_ number: UInt64, _ answer: CacheAnswer, _ world: CacheWorld) {
        clients.end(number, answer, at: world.now)
        world.trace.note(
            .write, machine: clients.history[Int(number) - 1].machine, number, at: world.now,
            "answers \(clients.history[Int(number) - 1])")
    }

    func ended(_ machine: CacheMachine, in world: CacheWorld) {
        deaths.append((world.now, machine.index))
        lists.ended(machine.index, world)
    }

    // MARK: Twice a second

    func sample(_ world: CacheWorld) {
        checkMoves(world)
        lists.checkContents(world)
        for localPartition in partitions.indices {
            checkPrimaryEpochs(localPartition, world)
            checkRecords(localPartition, world)
            if let holders = holders(of: localPartition, world) { settled[localPartition].append((world.now, holders)) }
        }
    }

    /// Where nothing has been wrong for long, comparisons find nothing: whatever is written, expires or is evicted, and
    /// whoever pauses for a moment.
    private func checkMoves(_ world: CacheWorld) {
        let before = entriesMoved
        for machine in world.machines {
            guard let cache = machine.process?.cache else { continue }
            let known = moved[machine.index]
            entriesMoved += cache.entriesMoved - (known.boot == machine.boot ? known.entries : 0)
            moved[machine.index] = (machine.boot, cache.entriesMoved)
        }
        let isQuiet = troubles.areOver(at: world.now) && !hasSurrendered(world)
        if isQuiet, wasQuiet, entriesMoved > before {
            fail(.quietMoves, world, "\(entriesMoved - before) entries in half a second")
        }
        wasQuiet = isQuiet
        let bound = troubles.movesMax(partitions: partitions.count)
        if entriesMoved > bound {
            fail(.movesAreFew, world, "\(entriesMoved) entries, where \(bound) are to be expected")
        }
    }

    func hasSurrendered(_ world: CacheWorld) -> Bool {
        surrenderedAt.map { world.now.since($0) < CacheBounds.surrenderTime * 1_000 } ?? false
    }

    /// If two nodes that can reach each other both serve a partition, one steps down.
    private func checkPrimaryEpochs(_ localPartition: Int, _ world: CacheWorld) {
        let serving = world.machines.filter { machine in
            guard let cache = machine.process?.cache, cache.replicas.count > localPartition else { return false }
            return cache.replicas[localPartition].isServing
        }
        let before = rivalsSince.filter { $0.key.localPartition == localPartition }
        for rivals in before.keys { rivalsSince[rivals] = nil }
        for (index, first) in serving.enumerated() {
            for second in serving[(index + 1)...] {
                let rivals = Rivals(localPartition: localPartition, first: first.index, second: second.index)
                guard areWell(first.index, second.index, for: CacheBounds.rivalsMax, world),
                    cluster.watches[first.index].roster == cluster.watches[second.index].roster
                else { continue }
                let began = before[rivals] ?? world.now
                rivalsSince[rivals] = began
                if world.now.since(began) >= CacheBounds.rivalsMax * 1_000 {
                    fail(
                        .oneReign, world,
                        "\(name(first.index)) and \(name(second.index)) both serve "
                            + "\(partitions[localPartition].rawValue)"
                    )
                }
            }
        }
    }

    private func checkRecords(_ localPartition: Int, _ world: CacheWorld) {
        var recordVersions: [RecordVersion: PartitionRecord] = [:]
        for machine in world.machines {
            guard let cache = machine.process?.cache, cache.replicas.count > localPartition,
                let record = cache.replicas[localPartition].record
            else { continue }
            let other = recordVersions.updateValue(record, forKey: record.recordVersion) ?? record
            if other != record {
                fail(
                    .oneRecord, world,
                    "\(name(machine.index)) has \(record.text) for \(partitions[localPartition].rawValue), another "
                        + "\(other.text)")
            }
        }
    }

    /// Whether copies are equal but for what has expired: that goes here and there at its time, with a tombstone or
    /// without.
    func areEqual(_ localPartition: Int, on nodes: [NodeID], _ world: CacheWorld) -> Bool {
        let soon = WallTime(milliseconds: world.now.milliseconds + MachineClock.epoch / 1_000 + 1_000)
        let stores = nodes.map { world.machines[ClusterLayout.machine(of: $0)].process?.cache?.stores[localPartition] }
        return [false, true].contains { leavesTombstones in
            let digests = stores.map { store in
                var store = store
                _ = store?.expire(through: soon, leavesTombstones: leavesTombstones)
                return store?.digestRoot
            }
            return Set(digests).count <= 1
        }
    }

    /// How many complete copies a partition has, if all of them are there and equal, and everybody knows; nil: no.
    private func holders(of localPartition: Int, _ world: CacheWorld) -> Int? {
        var record: PartitionRecord?
        var roots: [UInt64] = []
        for machine in world.machines {
            guard let cache = machine.process?.cache, cache.replicas.count > localPartition else { continue }
            guard let known = cache.replicas[localPartition].record, !known.isPartial,
                record.map({ $0 == known }) ?? true
            else {
                return nil
            }
            record = known
            guard known.complete.contains(cache.own) else { continue }
            roots.append(cache.stores[localPartition].digestRoot)
        }
        guard let record, record.complete.count == roots.count else { return nil }
        let isEqual =
            roots.allSatisfy { $0 == roots[0] } || areEqual(localPartition, on: record.complete.map(\.node), world)
        return isEqual && !isAnythingNewer(than: record, localPartition, world) ? roots.count : nil
    }

    /// Whether a node that served a part of a split still has writes that the primary has not read.
    private func isAnythingNewer(than record: PartitionRecord, _ localPartition: Int, _ world: CacheWorld) -> Bool {
        let caches = world.machines.compactMap { $0.process?.cache }.filter { $0.replicas.count > localPartition }
        guard let primary = caches.first(where: { $0.own == record.primary })?.stores[localPartition] else {
            return false
        }
        return caches.contains { cache in
            !record.complete.contains(cache.own)
                && cache.stores[localPartition].held.values.contains { entry in
                    primary.version(of: entry.keyHash).map { $0 < entry.version } ?? false
                }
        }
    }
}

/// Tracks which node took over each partition without a handover from the previous primary.
private struct Takeovers {
    private(set) var claimed: [CopyID?]
    private var primaries: [CopyID?]

    init(partitions: Int) {
        claimed = Array(repeating: nil, count: partitions)
        primaries = claimed
    }

    mutating func note(_ record: PartitionRecord, at localPartition: Int, by copy: CopyID) {
        if record.primary != copy {
            claimed[localPartition] = nil
        } else if primaries[localPartition] != copy {
            claimed[localPartition] = copy
        }
        primaries[localPartition] = record.primary
    }
}

extension PartitionRecord {
    /// For people.
    var text: String {
        let complete = complete.map(\.node.text).joined(separator: " ")
        let missed = isPartial ? ", without \(missed.map(\.text).joined(separator: " "))" : ""
        return "primary epoch \(primaryEpoch.rawValue).\(edit) of \(primary.node), complete: \(complete)\(missed)"
    }
}

/// Milliseconds unless they say otherwise.
enum CacheBounds {
    /// Two that hear each other both serve for no longer.
    static let rivalsMax: UInt64 = 3_000
    /// So long two have to have been well to count on what they know of each other.
    static let hearingMin: UInt64 = 1_000
    /// From giving up a copy to having one again, and to the next comparison.
    static let surrenderTime: UInt64 = 105_000
    /// `Forwarder` meets a deadline to `tickInterval`.
    static let lateMax: Interval = 2 * Forwarder.tickInterval
    /// From the end of a client's patience to his answer: `Coordinator` gives each request a second at least.
    static let answerMax: Interval = 2_000
}
