import CacheEngine
import Cluster
import Raft
import Reactor
import Replication
import TestSupport

/// The clients of a durable database, and the checks of its nodes. `DurableLedger` checks the replies.
final class DurableWatch {
    typealias DurableWorld = World<DurableProcess>

    let homes: DurableHomes
    var onElection: ((Int, DurableWorld) -> Void)?
    var onReply: ((DurableWorld) -> Void)?
    private(set) var violation: Violation?
    private(set) var ledger = DurableLedger()
    private var random: SeededRandom
    private var digests: [LogIndex: UInt64] = [:]
    /// Requests from this id on began well after healing, so each must be answered.
    private var firstCalmID = UInt64.max

    /// Milliseconds since the simulation began. After the last write, keys expire and standbys catch up.
    private static let calmFrom = FaultSchedule.healing + 30_000
    private static let writesUntil = FaultSchedule.end - 22_000
    private static let readsUntil = FaultSchedule.end - 5_000
    /// Milliseconds.
    private static let timeToLiveMax: UInt64 = 6_000

    init(seed: UInt64) { (random, homes) = (SeededRandom(seed: seed, for: .clients), DurableHomes(seed: seed)) }

    // MARK: Clients

    func goOn(_ world: DurableWorld) {
        guard world.now.milliseconds < Self.readsUntil else { return }
        if world.now.milliseconds >= Self.calmFrom { firstCalmID = min(firstCalmID, ledger.nextID) }
        let wall = WallTime(milliseconds: MachineClock.epoch / 1_000 + world.now.milliseconds)
        for _ in 0..<(random.happens(permille: 50) ? 15 : 1) {
            let action = world.now.milliseconds < Self.writesUntil ? drawAction(at: wall) : .read
            let key = Int.random(in: DurableRequest.keys, using: &random)
            let request = DurableRequest(id: ledger.nextID, key: key, action: action, issuedAt: wall)
            ledger.begin(request)
            send(request, until: world.now.after(milliseconds: ForwardDeadline.changeTimeMax.milliseconds), world)
        }
        world.schedule(at: world.now.after(milliseconds: .random(in: 0...400, using: &random)), goOn)
    }

    private func drawAction(at wall: WallTime) -> DurableRequest.Action {
        let deadline =
            Bool.random(using: &random) ? wall + .milliseconds(.random(in: 1...Self.timeToLiveMax, using: &random)) : 0
        return switch Int.random(in: 0..<20, using: &random) {
        case 0..<7: .read
        case 7..<9: .peek
        case 9..<16: .put(bytes: .random(in: 0...3_000, using: &random), deadline: deadline)
        case 16..<19: .expire(deadline: deadline)
        default: .delete
        }
    }

    /// Sends it to any node that takes itself for the primary.
    private func send(_ request: DurableRequest, until end: SimulatedTime, _ world: DurableWorld) {
        guard !ledger.isAnswered(request.id), world.now < end else { return }
        let primaries = world.machines.filter { $0.process?.node.core.home.isHere == true }
        if let machine = primaries.randomElement(using: &random) {
            machine.process?.node.requests.append(request)
            _ = world.ask(machine.index, [])
        }
        let retryAt = world.now.after(milliseconds: .random(in: 100...1_500, using: &random))
        world.schedule(at: retryAt) { self.send(request, until: end, $0) }
    }

    // MARK: Checks

    func check(at machine: Machine<DurableProcess>, in world: DurableWorld) {
        guard let node = machine.process?.node, let news = machine.process?.news else { return }
        machine.process?.news = []
        for item in news { note(item, of: machine.index, world) }
        if let fault = node.core.failure { fail(.readableLog, "n\(machine.index + 1) finds it \(fault)", world) }
        do {
            for reply in node.replies { try ledger.note(reply) }
        } catch {
            fail(error.invariant, error.text, world)
        }
        if !node.replies.isEmpty { onReply?(world) }
        node.replies = []
    }

    private func note(_ news: JobProcess.News, of machine: Int, _ world: DurableWorld) {
        switch news {
        case .reset: homes.tellLater(machine, in: world)
        case .leads:
            world.trace.note(.news, machine: machine, at: world.now, "leads the log")
            onElection?(machine, world)
        // Alone, entries that change nothing are not stored, so their numbers are used again after a crash.
        case .reached where world.machines[machine].configuration.copies.count == 1: break
        case .reached(let position, _, let digest):
            guard let known = digests.updateValue(digest, forKey: position.index), known != digest else { return }
            fail(.oneHistory, "n\(machine + 1) has other tables at entry \(position.index)", world)
        case .damaged(let reason): fail(.soundRing, "n\(machine + 1): \(reason)", world)
        case .broken(let broken): fail(.soundCores, "n\(machine + 1): \(broken.rule)", world)
        case .fault, .diverged: fail(.soundDisks, "n\(machine + 1): \(news)", world)
        case .applied, .answered, .heard, .endsLeases, .rewinds: break
        }
    }

    /// At the end of the run, unless most voters have lost their files.
    func demandAll(_ world: DurableWorld) {
        guard JobProcess.survivor(of: world.machines.compactMap { $0.process?.log }) != nil else { return }
        guard let primary = world.machines[homes.primary].process?.node, primary.core.phase == .serving else {
            return fail(.progress, "n\(homes.primary + 1) does not serve", world)
        }
        do { try ledger.check(against: primary.keys.history) } catch { fail(error.invariant, error.text, world) }
        // Clients overwrite a few keys all the time. A run without compactions would leave their rules untested.
        if let log = primary.core.known?.state, log.start <= log.last / 4 {
            fail(.progress, "the log of \(log.last) appends was last compacted at \(log.start)", world)
        }
        for id in firstCalmID..<ledger.nextID where !ledger.isAnswered(id) {
            fail(.progress, "request \(id) has no reply", world)
        }
        for machine in homes.standbys where world.machines[machine].process?.node.keys.contents != primary.keys.contents
        {
            fail(.equalCopies, "the standby n\(machine + 1) differs from the primary", world)
        }
    }

    private func fail(_ invariant: Invariant, _ text: String, _ world: DurableWorld) {
        violation = violation ?? Violation(invariant: invariant, time: world.now, text: text)
        world.isOver = true
    }
}
