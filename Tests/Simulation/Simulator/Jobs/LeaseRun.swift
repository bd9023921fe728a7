import TestSupport

/// Rounds of a few jobs for two `LeaseProcess`es. In each round their link breaks at one end, and all jobs must be done
/// by the next.
struct LeaseRun {
    let seed: UInt64
    let mutant: Mutant?
    let keeping: Int

    private static let rounds: UInt64 = 30
    /// Milliseconds.
    private static let roundTime: UInt64 = 8_000

    func run() -> (violation: Violation?, trace: Trace) {
        var random = SeededRandom(seed: seed, for: .shape)
        let world = World<LeaseProcess>(
            seed: seed, shape: NetworkShape(using: &random), configurations: [mutant, mutant], keeping: keeping)
        var violation: Violation?
        func order(_ order: LeaseProcess.Order, _ machine: Int, at time: UInt64) {
            let due = SimulatedTime(milliseconds: time).after(microseconds: .random(in: 0...10_000, using: &random))
            world.schedule(at: due) { _ = $0.ask(machine, [order.rawValue]) }
        }

        for round in 1...Self.rounds {
            let start = round * Self.roundTime
            for _ in 0..<8 { order(.enqueue, 0, at: start) }
            let machine = round % 4 == 0 ? 1 : 0
            order(.breakLink, machine, at: start)
            order(.deliverLate, machine, at: start + .random(in: 0...Self.roundTime / 2, using: &random))
            world.schedule(at: SimulatedTime(milliseconds: start + Self.roundTime - 1)) { world in
                guard let leader = world.machines[0].process?.leader, leader.completed < leader.enqueued else { return }
                let text = "\(leader.completed) of \(leader.enqueued) jobs are done"
                violation = Violation(invariant: .busyWorkers, time: world.now, text: text)
                world.isOver = true
            }
        }
        for machine in 0..<2 { world.putIntoService(machine) }
        world.run(until: SimulatedTime(milliseconds: (Self.rounds + 1) * Self.roundTime))
        return (violation, world.trace)
    }
}
