import Raft
import TestSupport

/// A group grows, shrinks and moves among five machines. Then one disk goes back to an earlier moment.
///
/// The sound copies must keep everything that they have acknowledged, and no rightful sole voter may give way. Writes
/// that only the stale node has confirmed are lost by design, so the watch does not hear of them.
package final class OldDiskRun {
    private struct Stage {
        let copies: [Int]
        let roster: [Int]
    }

    private let world: World<RaftProcess>
    private let watch = RaftWatch()
    private let seed: UInt64
    private var random: SeededRandom
    private var stage = Stage(copies: [0], roster: [0])
    private var snapshot: (machine: Int, files: [String: [UInt8]], configuration: RaftProcess.Configuration)?
    /// The machine whose disk has gone back, for as long as it is a sole voter.
    private var stale: Int?
    private var violation: Violation?

    private static let machines = 0..<5
    /// Milliseconds.
    private static let settlingMax: UInt64 = 60_000
    private static let end: UInt64 = 600_000

    package init(seed: UInt64, mutant: Mutant? = nil, keeping: Int = 0) {
        var shape = SeededRandom(seed: seed, for: .shape)
        var configuration = RaftProcess.Configuration(machines: Self.machines.count, copies: [0], mutant: mutant)
        configuration.reports = ReportExchange.Configuration(
            roster: [0], knowsRule: mutant != .followSoleVoters, tellsHistory: mutant != .ignoreHistories)
        world = World(
            seed: seed, shape: NetworkShape(using: &shape),
            configurations: Array(repeating: configuration, count: Self.machines.count), keeping: keeping)
        self.seed = seed
        random = SeededRandom(seed: seed, for: .schedule, index: 3)
    }

    package func run() -> (violation: Violation?, trace: Trace) {
        world.afterTurn = { [unowned self] _, machine in check(machine) }
        world.machines[0].configuration.isFounder = true
        world.putIntoService(0)
        let end = SimulatedTime(milliseconds: Self.end)
        world.schedule(at: SimulatedTime(milliseconds: 1_000), RaftClients(seed: seed, until: end, watch).goOn)
        let count = Int(draw(1...4))
        let snapshotStage = Int(draw(1...UInt64(count)))
        whenSettled { $0.advance(stagesLeft: count, snapshotAt: snapshotStage) }
        world.run(until: end)
        return (watch.violation ?? violation, world.trace)
    }

    // MARK: Growing and shrinking

    private func advance(stagesLeft: Int, snapshotAt: Int) {
        retireMachines()
        guard stagesLeft > 0 else { return goBack() }
        if stagesLeft == snapshotAt {
            // Now and then in the middle of the change that follows.
            after(draw(0...1) * draw(1_000...4_500)) { $0.takeSnapshot() }
        }

        let order = Self.machines.shuffled(using: &random)
        let size = Int(draw((stagesLeft == 1 ? 2 : 1)...3))
        let next = Stage(
            copies: Array(order.prefix(size)), roster: Array(order.prefix(size < 3 ? size : Int(draw(3...5)))))
        // A voter that is down when it is removed still believes in the old members when it returns.
        if stage.copies.count == 3, let absent = stage.copies.first(where: { !next.roster.contains($0) }) {
            world.takeOutOfService(absent)
        }
        // By then the leader knows that this voter is down, and removes it before the others.
        after(1_000) { $0.enter(next) }
        // A sole voter is held back only after a start.
        after(draw(1_000...5_000)) { $0.begin(.crash($0.watch.leader ?? 0), for: $0.draw(100...3_000)) }
        after(8_500) { $0.whenSettled { $0.advance(stagesLeft: stagesLeft - 1, snapshotAt: snapshotAt) } }
    }

    private func enter(_ next: Stage) {
        stage = next
        world.trace.note(.news, machine: 0, at: world.now, "copies belong on \(next.copies.map { "n\($0 + 1)" })")
        for machine in Self.machines { configure(machine) }
        for machine in next.roster { after(draw(0...3_000)) { $0.world.putIntoService(machine) } }
    }

    private func configure(_ machine: Int) {
        var configuration = world.machines[machine].configuration
        configuration.isFounder = false
        configuration.copies = stage.copies
        configuration.reports?.roster = stage.roster
        world.configure(machine, configuration)
    }

    /// A running node deletes a copy that the group has dropped. One that has left may have been stopped before that.
    private func retireMachines() {
        for machine in Self.machines where !stage.copies.contains(machine) && world.machines[machine].isInService {
            let isListed = stage.roster.contains(machine)
            world.takeOutOfService(machine)
            if isListed || Bool.random(using: &random) { world.machines[machine].disk.wipe() }
            if isListed { world.putIntoService(machine) }
        }
    }

    // MARK: The old disk

    private func takeSnapshot() {
        let machine = world.machines[watch.leader ?? 0]
        snapshot = (machine.index, machine.files, machine.configuration)
    }

    private func goBack() {
        guard let snapshot else { preconditionFailure("no snapshot was taken") }
        let victim = snapshot.machine
        world.takeOutOfService(victim)
        if !stage.roster.contains(victim) { stage = Stage(copies: stage.copies, roster: stage.roster + [victim]) }
        for machine in Self.machines { configure(machine) }

        // The others first catch up with each other, since the victim is about to forget what it has acknowledged.
        after(3_000) { run in
            run.world.trace.note(.fault, machine: victim, at: run.world.now, "the disk goes back")
            run.world.machines[victim].disk.restore(snapshot.files)
            run.world.machines[victim].configuration.copies = snapshot.configuration.copies
            run.world.machines[victim].configuration.reports?.roster = snapshot.configuration.reports?.roster ?? []
            run.startStaleNode(victim)
        }
    }

    private func startStaleNode(_ victim: Int) {
        stale = victim
        watch.forgetVotes(on: victim)
        let isolation = draw(0...1) * draw(1_000...15_000)
        if isolation > 0 { begin(.split([victim]), for: isolation) }
        after(2) { $0.world.putIntoService(victim) }
        // The current roster comes from its peers.
        after(isolation + draw(10...2_000)) { $0.configure(victim) }

        var absence: UInt64 = 0
        if Bool.random(using: &random), let sound = stage.copies.shuffled(using: &random).first(where: { $0 != victim })
        {
            absence = draw(1_000...30_000)
            after(500) { if $0.stale != nil { $0.begin(.crash(sound), for: absence) } }
        }
        after(max(isolation, absence) + 10_000) { run in
            // One sound copy cannot outvote the stale one, so the two wait for an operator.
            if run.stage.copies.count == 2 { run.world.isOver = true } else { run.whenSettled { $0.finish() } }
        }
    }

    private func finish() {
        if let stale { fail(.rightSoleVoters, "n\(stale + 1) is still a sole voter") }
        world.isOver = true
    }

    // MARK: Watching

    private func check(_ machine: Machine<RaftProcess>) {
        guard let process = machine.process else { return }
        guard machine.index == stale else {
            if process.hasGivenWay { fail(.rightSoleVoters, "n\(machine.index + 1) gives way, with a sound disk") }
            return watch.check(at: machine, in: world)
        }

        let isContradicted = process.news.contains { if case .fault = $0 { true } else { false } }
        if process.hasGivenWay || isContradicted {
            world.trace.note(.news, machine: machine.index, at: world.now, "sets its copy aside")
            machine.process?.news = []
            // After this turn. A new identity stands in for a voter that has lost its file.
            after(0) { $0.replaceStaleNode() }
        } else if process.core?.members.hasSoleVoter(process.own) == false {
            stale = nil
            watch.check(at: machine, in: world)
        } else {
            machine.process?.news = []
        }
    }

    private func replaceStaleNode() {
        guard let machine = stale else { return }
        stale = nil
        world.takeOutOfService(machine)
        world.machines[machine].disk.wipe()
        world.putIntoService(machine)
    }

    /// Whether the group has the members and the leader of its stage, and each of them has applied these members.
    private var isSettled: Bool {
        let processes = stage.copies.compactMap { world.machines[$0].process }
        guard processes.count == stage.copies.count, let core = processes[0].core, core.isSettled else { return false }
        return core.members.all.sorted() == processes.map(\.own).sorted()
            && core.members.voters.count == (processes.count == 3 ? 3 : 1)
            && processes.allSatisfy { $0.store.machine.members.members == core.members }
    }

    private func whenSettled(waited: UInt64 = 0, _ action: @escaping (OldDiskRun) -> Void) {
        guard waited < Self.settlingMax else { return fail(.rightMembers, "the group has not settled") }
        after(500) { run in
            if run.isSettled { action(run) } else { run.whenSettled(waited: waited + 500, action) }
        }
    }

    private func fail(_ invariant: Invariant, _ text: String) {
        violation = violation ?? Violation(invariant: invariant, time: world.now, text: text)
        world.isOver = true
    }

    private func after(_ delay: UInt64, _ action: @escaping (OldDiskRun) -> Void) {
        world.schedule(at: world.now.after(milliseconds: delay)) { [unowned self] _ in action(self) }
    }

    private func draw(_ range: ClosedRange<UInt64>) -> UInt64 { .random(in: range, using: &random) }

    private func begin(_ kind: Fault.Kind, for duration: UInt64) {
        world.schedule(FaultSchedule([Fault(start: world.now.milliseconds + 1, duration: duration, kind: kind)]))
    }
}
