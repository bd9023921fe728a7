import CacheEngine
import TestSupport

/// Chooses the primary and the standbys, in place of the cache plane. Each node hears of a move late, so two often
/// claim the log at once: the epoch alone has to keep the data safe.
final class DurableHomes {
    private(set) var primary = 0
    private(set) var standbys = [1]
    private var random: SeededRandom

    /// Milliseconds.
    private static let delayMax: UInt64 = 3_000

    init(seed: UInt64) { random = SeededRandom(seed: seed, for: .schedule, index: 3) }

    /// Moves the home at some of the faults, and at random times until healing.
    func plan(_ schedule: FaultSchedule, in world: World<DurableProcess>) {
        var times = (0..<12).map { _ in UInt64.random(in: 5_000..<FaultSchedule.healing, using: &random) }
        for fault in schedule.faults where random.happens(permille: 250) { times.append(fault.start + 1) }
        for time in times { world.schedule(at: SimulatedTime(milliseconds: time), move) }
    }

    func tellLater(_ machine: Int, in world: World<DurableProcess>) {
        let delay = UInt64.random(in: 0...Self.delayMax, using: &random)
        let mayHaveRival = random.happens(permille: 200)
        world.schedule(at: world.now.after(milliseconds: delay)) { [self] world in
            guard let node = world.machines[machine].process?.node else { return }
            node.core.home = machine == primary ? .here(isWhole: true) : .away
            node.core.isOwner = standbys.contains(machine)
            node.core.mayHaveRival = mayHaveRival
        }
    }

    private func move(_ world: World<DurableProcess>) {
        let order = world.machines.indices.shuffled(using: &random)
        primary = Bool.random(using: &random) ? standbys[0] : order[0]
        standbys = Array(order.filter { $0 != primary }.prefix(.random(in: 1...2, using: &random)))
        world.trace.note(.news, machine: primary, at: world.now, "gets the home")
        for machine in order {
            if random.happens(permille: 150) { world.machines[machine].process?.node.core.home = .unsure }
            tellLater(machine, in: world)
        }
    }
}
