import Cluster
import JobEngine
import TestSupport

/// One run of a group with clients, on machines that suffer what the schedule says.
package struct RaftRun {
    package let seed: UInt64
    /// Three of them have copies at a time.
    package let nodes: Int
    package let schedule: FaultSchedule
    package let mutant: Mutant?
    /// How many of the last events are kept as text.
    package let keeping: Int

    /// Milliseconds. The founder needs some to begin the group, and the others to join it.
    private static let clientsFrom: UInt64 = 5_000
    private static let clientsUntil = FaultSchedule.end - 5_000

    package init(seed: UInt64, nodes: Int, schedule: FaultSchedule, mutant: Mutant? = nil, keeping: Int = 0) {
        (self.seed, self.nodes, self.schedule) = (seed, nodes, schedule)
        (self.mutant, self.keeping) = (mutant, keeping)
    }

    private enum Part {
        case raft, jobs, genesis, mishaps
    }

    /// The search for a mutant skips the long parts that it has no effect on.
    private func plays(_ part: Part) -> Bool {
        switch mutant {
        case nil: true
        case .genesisWithoutAll, .foundAgain: part == .genesis
        case .acknowledgeUnheld, .repeatTerms, .leadByOwnClock: part == .mishaps
        case .forgetRequestIDs, .snapshotWithoutKeys, .takeOldToken, .letTimeGoBack, .endLeasesAtOnce,
            .dropParkedLeases:
            part == .jobs
        case .ignoreReplacedLinks, .forgetGrants, .resendWholeWindow, .followSoleVoters, .ignoreHistories: false
        default: part == .raft
        }
    }

    /// Raft alone, under many commands.
    package func run() -> (world: World<RaftProcess>, watch: RaftWatch) {
        let (world, operators) = makeWorld(of: RaftProcess.self)
        let (watch, nemesis) = (RaftWatch(), RaftNemesis(seed: seed))
        world.afterTurn = { world, machine in watch.check(at: machine, in: world) }
        if !schedule.faults.isEmpty { watch.onTurningPoint = { nemesis.strike($0, in: $1) } }
        let clients = RaftClients(seed: seed, until: SimulatedTime(milliseconds: Self.clientsUntil), watch)
        world.schedule(at: SimulatedTime(milliseconds: Self.clientsFrom), clients.goOn)
        for time in stride(from: Self.clientsFrom, to: Self.clientsUntil, by: 1_000) {
            world.schedule(at: SimulatedTime(milliseconds: time)) { watch.demandProgress($0) }
        }
        let end = FaultSchedule.end
        world.schedule(at: SimulatedTime(milliseconds: end - 1)) { watch.demandMembers(operators.copies, in: $0) }
        if plays(.raft) { world.run(until: SimulatedTime(milliseconds: end)) }
        return (world, watch)
    }

    /// The same faults, with jobs on top.
    func runJobs() -> (world: World<JobProcess>, watch: JobWatch) {
        let world = makeWorld(of: JobProcess.self).world
        let (watch, nemesis) = (JobWatch(seed: seed), RaftNemesis(seed: seed))
        world.afterTurn = { world, machine in watch.check(at: machine, in: world) }
        for case .clockJump(_, 5_000...) in schedule.faults.map(\.kind) { watch.mayDelayJobs = true }
        if !schedule.faults.isEmpty { watch.onElection = { nemesis.strike($0, in: $1) } }
        world.schedule(at: SimulatedTime(milliseconds: Self.clientsFrom), watch.goOn)
        world.schedule(at: SimulatedTime(milliseconds: Self.clientsFrom), watch.waitForJobs)
        world.schedule(at: SimulatedTime(milliseconds: FaultSchedule.end - 1), watch.demandAll)
        if plays(.jobs) { world.run(until: SimulatedTime(milliseconds: FaultSchedule.end)) }
        return (world, watch)
    }

    /// A durable database on top of the log.
    func runDurable() -> (world: World<DurableProcess>, watch: DurableWatch) {
        // Every fourth log has a single copy, which nothing can repair and which a full disk lets refuse entries.
        let isAlone = seed % 4 == 2
        let world = makeWorld(of: DurableProcess.self, copies: isAlone ? [0] : [0, 1, 2]).world
        world.machines[0].configuration.mayFillDisk = isAlone
        world.schedule(at: SimulatedTime(milliseconds: FaultSchedule.healing)) { world in
            var configuration = world.machines[0].configuration
            configuration.mayFillDisk = false
            world.configure(0, configuration)
        }
        let (watch, nemesis) = (DurableWatch(seed: seed), RaftNemesis(seed: seed))
        // A run whose only voter loses its file has no final history to check.
        for machine in world.machines { machine.configuration.mayLoseFile = false }
        // One of the databases 0 to 7. Seven is prime to the other choices that follow from the seed.
        let database = DatabaseID.allDurable[seed % 10 == 0 ? 0 : 1 + Int(seed % 7)]
        for machine in world.machines { machine.configuration.database = database }
        world.afterTurn = { world, machine in watch.check(at: machine, in: world) }
        if !schedule.faults.isEmpty { watch.onElection = { nemesis.strike($0, in: $1) } }
        if schedule.faults.contains(where: { $0.family == .power }) { watch.onReply = { nemesis.cutAllPower(in: $0) } }
        watch.homes.plan(schedule, in: world)
        world.schedule(at: SimulatedTime(milliseconds: Self.clientsFrom), watch.goOn)
        world.schedule(at: SimulatedTime(milliseconds: FaultSchedule.end - 1), watch.demandAll)
        world.run(until: SimulatedTime(milliseconds: FaultSchedule.end))
        return (world, watch)
    }

    /// See `JobMishaps`.
    func runMishaps() -> (world: World<JobProcess>, watch: JobWatch) {
        let mishaps = JobMishaps(seed: seed, mutant: mutant, keeping: keeping)
        if plays(.mishaps) { mishaps.run() }
        return (mishaps.world, mishaps.watch)
    }

    /// The same faults, while the nodes start for the first time. Then one of them loses its files.
    func runGenesis() -> (world: World<BootstrapProcess>, violation: Violation?) {
        let first = FaultSchedule.beginning + seed % 100 * 1_000
        let world = makeWorld(of: BootstrapProcess.self, starts: first...first + 30_000).world
        var violation: Violation?
        var (hasBegun, founded): (Bool, Set<UInt64>) = (false, [])
        world.afterTurn = { world, machine in
            let manifests = world.machines.compactMap { $0.process?.core.manifest }
            if manifests.contains(where: { $0 != manifests[0] }) {
                violation = Violation(invariant: .oneGenesis, time: world.now, text: "two records are in force")
            }
            for log in machine.process?.takeFounded() ?? [] where !founded.insert(log).inserted {
                violation = Violation(invariant: .oneGenesis, time: world.now, text: "log \(log) is founded again")
            }
            if violation != nil { world.isOver = true }
            guard manifests.count == nodes, !hasBegun else { return }
            hasBegun = true
            let wipe = Fault(start: world.now.milliseconds + 2_000, duration: 200, kind: .wipe(Int(seed) % nodes))
            world.schedule(FaultSchedule([wipe]))
            world.schedule(at: world.now.after(milliseconds: 10_000)) { $0.isOver = true }
        }
        world.run(until: SimulatedTime(milliseconds: FaultSchedule.end))
        let delay = Violation(invariant: .progress, time: world.now, text: "jobs have not begun at every node")
        return (world, violation ?? (hasBegun ? nil : delay))
    }

    private func makeWorld<Process: GroupProcess>(
        of _: Process.Type, starts: ClosedRange<UInt64> = 0...3_000, copies: [Int] = [0, 1, 2]
    ) -> (world: World<Process>, operators: RaftOperators) {
        var shape = SeededRandom(seed: seed, for: .shape)
        let configuration = RaftProcess.Configuration(machines: nodes, copies: copies, mutant: mutant)
        let world = World<Process>(
            seed: seed, shape: NetworkShape(using: &shape),
            configurations: Array(repeating: configuration, count: nodes), keeping: keeping)
        world.machines[0].configuration.isFounder = true
        let operators = RaftOperators(
            nodes: nodes, copies: copies, losesDisks: schedule.faults.contains { $0.family == .wipe })
        world.edit = { world, edit in operators.edit(edit, in: world) }
        world.schedule(FaultSchedule(schedule.faults.filter { copies.count > 1 || $0.family != .wipe }))
        for machine in 0..<nodes {
            world.schedule(at: SimulatedTime(milliseconds: .random(in: starts, using: &shape))) {
                $0.putIntoService(machine)
            }
        }
        // From then on an empty disk is one that was wiped.
        world.schedule(at: SimulatedTime(milliseconds: Self.clientsFrom)) { operators.write(in: $0) }
        world.schedule(at: SimulatedTime(milliseconds: FaultSchedule.healing)) { $0.heal() }
        return (world, operators)
    }
}

private protocol GroupProcess: SimulatedProcess where Configuration == RaftProcess.Configuration {}

extension RaftProcess: GroupProcess {}
extension JobProcess: GroupProcess {}
extension DurableProcess: GroupProcess {}
extension BootstrapProcess: GroupProcess {}

/// Fells leaders at the worst time, which chance would seldom hit: when they have just been elected, or have begun to
/// change the members.
private final class RaftNemesis {
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed, for: .clients, index: 1) }

    /// Right after a reply, when a write that was answered too early is on no disk yet.
    func cutAllPower(in world: World<some GroupProcess>) {
        let (start, duration) = (world.now.milliseconds + 1, 300 as UInt64)
        guard random.happens(permille: 5), start >= FaultSchedule.beginning, start + duration < FaultSchedule.healing
        else { return }
        world.schedule(
            FaultSchedule(world.machines.indices.map { Fault(start: start, duration: duration, kind: .powerCut($0)) }))
    }

    func strike(_ machine: Int, in world: World<some GroupProcess>) {
        let isDue = random.happens(permille: 300)
        let wait = UInt64.random(in: 0...8, using: &random)
        let duration = UInt64.random(in: 100...(Bool.random(using: &random) ? 1_000 : 20_000), using: &random)
        let kinds: [Fault.Kind] = [.crash(machine), .powerCut(machine), .pause(machine), .split([machine])]
        let kind = kinds.randomElement(using: &random)!
        let start = world.now.milliseconds + wait
        guard isDue, start >= FaultSchedule.beginning, start + duration < FaultSchedule.healing else { return }
        world.schedule(FaultSchedule([Fault(start: start, duration: duration, kind: kind)]))
    }
}

/// Those who say which nodes have copies.
private final class RaftOperators {
    private let nodes: Int
    /// Two nodes are one voter, whose jobs go with its disk.
    private let losesDisks: Bool
    private(set) var copies: [Int]

    init(nodes: Int, copies: [Int], losesDisks: Bool) {
        (self.nodes, self.copies, self.losesDisks) = (nodes, copies, losesDisks)
    }

    func edit(_ edit: RosterEdit, in world: World<some GroupProcess>) {
        guard copies.count > 1 else { return }
        switch edit {
        case .add:
            let others = (0..<nodes).filter { !copies.contains($0) }
            if copies.count == 2 { copies.append(others[0]) } else if let other = others.first { copies[1] = other }
        case .remove: if copies.count == 3, !losesDisks { copies.removeLast() }
        case .conflict, .forgetGeneration: copies = Array(copies.dropFirst() + copies.prefix(1))
        }
        write(in: world)
    }

    func write(in world: World<some GroupProcess>) {
        let text = copies.map { "n\($0 + 1)" }.joined(separator: ", ")
        world.trace.note(.news, machine: 0, UInt64(copies[0]), at: world.now, "copies belong on \(text)")
        for machine in world.machines.indices {
            var configuration = world.machines[machine].configuration
            (configuration.copies, configuration.isFounder) = (copies, false)
            world.configure(machine, configuration)
        }
    }
}

/// They write and read, mostly where the leader was last seen.
final class RaftClients {
    private var random: SeededRandom
    private let watch: RaftWatch
    private let end: SimulatedTime
    private var lastNumber: UInt64 = 0

    init(seed: UInt64, until end: SimulatedTime, _ watch: RaftWatch) {
        random = SeededRandom(seed: seed, for: .clients)
        (self.end, self.watch) = (end, watch)
    }

    func goOn(_ world: World<RaftProcess>) {
        for _ in 0..<Int.random(in: 1...4, using: &random) { ask(world) }
        let next = world.now.after(microseconds: .random(in: 0...400_000, using: &random))
        if next < end { world.schedule(at: next) { self.goOn($0) } }
    }

    private func ask(_ world: World<RaftProcess>) {
        let isAnywhere = random.happens(permille: 200)
        let anywhere = Int.random(in: 0..<world.machines.count, using: &random)
        let isRead = random.happens(permille: 300)
        let isLong = random.happens(permille: 50)
        let length = Int.random(in: 1...(isLong ? 5_000 : 100), using: &random)
        lastNumber += 1
        watch.noteAsked(lastNumber, isRead: isRead)
        let payload = Array(repeating: UInt8(0), count: isRead ? 0 : length)
        _ = world.ask(isAnywhere ? anywhere : watch.leader ?? anywhere, lastNumber.littleEndianBytes + payload)
    }
}
