import TestSupport

/// Three machines with jobs, and three mishaps one after the other: the leader's disk hangs; all restart, one with a
/// wrong clock; all are restored from backups of different moments.
///
/// They are not among the random faults because each has a promise that holds only if nothing else goes wrong.
final class JobMishaps {
    let world: World<JobProcess>
    let watch: JobWatch
    private var random: SeededRandom
    private var backups: [Int: [String: [UInt8]]] = [:]

    private static let machines = 0..<3
    /// Milliseconds since the simulation began.
    private static let hang: UInt64 = 8_000
    private static let restart: UInt64 = 35_000
    private static let restore: UInt64 = 75_000
    private static let end: UInt64 = 150_000

    init(seed: UInt64, mutant: Mutant?, keeping: Int) {
        var shape = SeededRandom(seed: seed, for: .shape)
        var configuration = RaftProcess.Configuration(machines: 3, copies: Array(Self.machines), mutant: mutant)
        configuration.mayLoseFile = false
        world = World(
            seed: seed, shape: NetworkShape(using: &shape), configurations: Array(repeating: configuration, count: 3),
            keeping: keeping)
        (watch, random) = (JobWatch(seed: seed), SeededRandom(seed: seed, for: .schedule, index: 2))
        (watch.hasRightMajority, watch.enqueuesUntil) = (true, Self.end - 45_000)
    }

    func run() {
        world.machines[0].configuration.isFounder = true
        world.afterTurn = { [watch] world, machine in watch.check(at: machine, in: world) }
        for machine in Self.machines { world.putIntoService(machine) }
        at(3_000) { [self] in
            watch.goOn(world)
            watch.waitForJobs(world)
        }
        at(Self.hang, hangDisk)
        at(Self.restart, restartWithWrongClock)
        for machine in Self.machines { at(Self.restore - draw(1...15_000)) { [self] in backUp(machine) } }
        // Terms that only some of the backups know.
        at(Self.restore - draw(3_000...12_000)) { [self] in begin(.crash(watch.leader.machine), for: 500) }
        at(Self.restore, restore)
        at(Self.end - 1) { [self] in
            demandJob(after: watch.enqueuesUntil - 20_000)
            watch.demandAll(world)
        }
        world.run(until: SimulatedTime(milliseconds: Self.end))
    }

    private func at(_ time: UInt64, _ action: @escaping () -> Void) {
        world.schedule(at: SimulatedTime(milliseconds: time)) { _ in action() }
    }

    private func draw(_ range: ClosedRange<UInt64>) -> UInt64 { .random(in: range, using: &random) }

    private func begin(_ kind: Fault.Kind, after delay: UInt64 = 1, for duration: UInt64 = 0) {
        world.schedule(FaultSchedule([Fault(start: world.now.milliseconds + delay, duration: duration, kind: kind)]))
    }

    private func hangDisk() {
        begin(.slowDisk(watch.leader.machine, milliseconds: 25_000), for: 1_500)
        at(Self.hang + 24_000) { [self] in demandJob(after: Self.hang + 2_000) }
    }

    private func demandJob(after time: UInt64) {
        let last = watch.lastEnqueuedAt
        watch.check(last.milliseconds > time, .progress, world, "no job was taken since \(last)")
    }

    private func restartWithWrongClock() {
        let (machine, error) = (Int(draw(0...2)), Int64(draw(20_000...3_600_000)))
        for machine in Self.machines { begin(.crash(machine), for: draw(100...6_000)) }
        begin(.clockJump(machine, milliseconds: error), after: 50)
        begin(.clockJump(machine, milliseconds: -error), after: draw(8_000...20_000))
    }

    private func backUp(_ machine: Int) {
        var files = world.machines[machine].files
        files["file"] = try? world.machines[machine].configuration.files.backUp(files["file"] ?? [])
        backups[machine] = files
    }

    /// A restored leader is killed too, so that jobs which only it holds would be missed.
    private func restore() {
        for machine in Self.machines { begin(.crash(machine), for: draw(100...12_000)) }
        at(Self.restore + 50) { [self] in
            for (machine, files) in backups { world.machines[machine].disk.restore(files) }
            watch.forgetHistory()
        }
        at(Self.restore + draw(14_000...30_000)) { [self] in begin(.crash(watch.leader.machine), for: 3_000) }
    }
}
