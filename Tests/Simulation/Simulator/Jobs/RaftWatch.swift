import Cluster
import Raft
import Reactor

/// Watches the members of one group, and knows what none of them does: all that was ever applied, by whomever.
///
/// The first machine that applies an entry makes history; every other one has to come to the same state there. So a
/// command that was acknowledged and is lost shows as soon as another entry takes its place.
package final class RaftWatch {
    typealias RaftWorld = World<RaftProcess>

    package private(set) var violation: Violation?
    /// The machine after each entry, the first one after none.
    private var history: [RaftMachine] = []
    private var leaders: [Term: Int] = [:]
    /// Each member's latest vote, and the highest term that its log has had.
    private var votes: [RaftMember: RaftHardState] = [:]
    private var logTerms: [RaftMember: Term] = [:]
    /// The machine that leads the highest term.
    private(set) var leader: Int?
    /// The highest entry that a client was told of.
    private var acknowledged = LogPosition.zero
    private var lastAcknowledgedAt = SimulatedTime.zero
    /// Since when a majority has been well.
    private var progressDueSince = SimulatedTime.zero
    /// Microseconds. Links that were cut find each other again within it.
    private static let patience: UInt64 = 10_000_000
    /// For each read under way: what had been acknowledged when it was asked.
    private var reads: [UInt64: LogIndex] = [:]
    package private(set) var counts = (asked: 0, done: 0)
    /// From healing to the first command that was acknowledged.
    package private(set) var recoveredAt: SimulatedTime?
    /// Too many voters have lost their disks: nothing is left to expect but that nobody makes it up.
    package private(set) var isLost = false

    /// Called when a machine has just begun to lead, or to change the members.
    var onTurningPoint: ((Int, RaftWorld) -> Void)?

    private func fail(_ invariant: Invariant, _ world: RaftWorld, _ text: @autoclosure () -> String) {
        guard violation == nil else { return }
        violation = Violation(invariant: invariant, time: world.now, text: text())
        world.isOver = true
    }

    // MARK: After each turn

    func check(at machine: Machine<RaftProcess>, in world: RaftWorld) {
        guard machine.process?.news.isEmpty == false, let news = machine.process?.news else { return }
        machine.process?.news.removeAll(keepingCapacity: true)
        let member = machine.process!.own
        for news in news { check(news, of: member, on: machine.index, in: world) }
    }

    private func check(_ news: RaftProcess.News, of member: RaftMember, on machine: Int, in world: RaftWorld) {
        let name = "n\(machine + 1)"
        switch news {
        case .started(let found, let hardState):
            if !history.isEmpty { compare(found, name, in: world) }
            guard let vote = votes[member], hardState.term <= vote.term, hardState != vote else { return }
            fail(.keptVotes, world, "\(name) could vote again in term \(vote.term)")
        case .votes(let vote): votes[member] = vote
        case .holds(let term): logTerms[member] = max(term, logTerms[member] ?? .zero)
        case .applied(let applied):
            if applied.last.index.rawValue == history.count { checkCommit(of: applied.last, by: machine, in: world) }
            compare(applied, name, in: world)
        case .leads(let term):
            world.trace.note(.news, machine: machine, term.rawValue, at: world.now, "leads term \(term)")
            if let other = leaders.updateValue(machine, forKey: term), other != machine {
                fail(.oneLeader, world, "\(name) leads term \(term), and n\(other + 1) did")
            }
            if term == leaders.keys.max() { leader = machine }
            onTurningPoint?(machine, world)
        case .changes: onTurningPoint?(machine, world)
        case .acknowledged(_, let position):
            counts.done += 1
            if history[Int(position.index.rawValue)].last != position {
                fail(.keptCommands, world, "\(name) acknowledges \(position), which is another entry")
            }
            if position.index > acknowledged.index { acknowledged = position }
            lastAcknowledgedAt = world.now
            if world.now.milliseconds >= FaultSchedule.healing { recoveredAt = recoveredAt ?? world.now }
        case .refused(let number): reads[number] = nil
        case .read(let number, let index):
            counts.done += 1
            guard let before = reads.removeValue(forKey: number), index < before else { return }
            fail(.freshAnswers, world, "\(name) answers from \(index), and \(before) had been acknowledged")
        case .fault(let fault): fail(.soundDisks, world, "\(name): \(fault)")
        }
    }

    /// Until a majority holds an entry of the leader's term, another leader could replace older ones (Raft, figure 8).
    private func checkCommit(of entry: LogPosition, by machine: Int, in world: RaftWorld) {
        guard let core = world.machines[machine].process?.core, core.role == .leader, entry.term < core.hardState.term,
            !core.members.hasQuorum({ logTerms[$0] ?? .zero >= core.hardState.term })
        else { return }
        fail(.ownTerm, world, "n\(machine + 1) applies \(entry) before most voters hold term \(core.hardState.term)")
    }

    private func compare(_ found: RaftMachine, _ name: String, in world: RaftWorld) {
        if history.isEmpty { history = [RaftMachine(members: .none)] }
        let index = Int(found.last.index.rawValue)
        guard index > 0 else { return }
        guard index <= history.count else {
            return fail(.oneHistory, world, "\(name) has applied \(found.last), and nobody what comes before it")
        }
        if index == history.count {
            if found.members.since == found.last.index {
                world.trace.note(
                    .news, machine: 0, found.digest, at: world.now, "members: \(found.members.members.text)")
            }
            let (before, after) = (history[index - 1].members.members, found.members.members)
            if Set(before.voters).symmetricDifference(after.voters).count > 1 {
                fail(.singleChanges, world, "\(before.text) became \(after.text) in one step")
            }
            return history.append(found)
        }
        guard history[index].last != found.last || history[index].digest != found.digest else { return }
        let isAcknowledged = history[index].last.index <= acknowledged.index
        fail(
            isAcknowledged ? .keptCommands : .oneHistory, world,
            "\(name) is at \(found.last) in another state than others, which had \(history[index].last)")
    }

    /// The machine's disk has gone back to a time before its latest votes.
    func forgetVotes(on machine: Int) { votes = votes.filter { $0.key.id.text != "n\(machine + 1)" } }

    // MARK: Clients

    func noteAsked(_ number: UInt64, isRead: Bool) {
        counts.asked += 1
        if isRead { reads[number] = acknowledged.index }
    }

    // MARK: Guarantees to clients

    /// To be called each second: where most voters are well and hear each other, commands are acknowledged, whatever
    /// has become of the others.
    func demandProgress(_ world: RaftWorld) {
        let (well, patience) = (wellMachines(in: world), Self.patience)
        let latest = well.compactMap { world.machines[$0].process?.core }.max { $0.log.last < $1.log.last }
        let identities = Set(well.compactMap { world.machines[$0].process?.own })
        guard let latest, latest.members.hasQuorum(identities.contains) else {
            progressDueSince = world.now
            return
        }
        guard world.now.since(max(progressDueSince, lastAcknowledgedAt)) > patience else { return }
        fail(
            .progress, world,
            "\(latest.members.text) could go on, and nothing was acknowledged since \(lastAcknowledgedAt)")
    }

    /// The largest set that has had no trouble for a while.
    private func wellMachines(in world: RaftWorld) -> [Int] {
        let all = world.machines.indices.filter {
            isLong(world.wellSince($0), world) && world.machines[$0].diskDelay == 0
        }
        let cliques = all.map { first in
            all.reduce(into: [first]) { clique, next in
                if next != first, clique.allSatisfy({ isLong(world.wellSince(between: $0, and: next), world) }) {
                    clique.append(next)
                }
            }
        }
        return cliques.max { $0.count < $1.count } ?? []
    }

    private func isLong(_ since: SimulatedTime?, _ world: RaftWorld) -> Bool {
        since.map { world.now.since($0) >= 1_000_000 } ?? false
    }

    func demandMembers(_ copies: [Int], in world: RaftWorld) {
        noteLoss(in: world)
        guard !isLost else { return }
        let last = history[history.count - 1]
        let wanted = copies.compactMap { world.machines[$0].process?.own }.sorted()
        let isRight =
            copies.count == 2 ? last.members.members.all.sorted() == wanted : last.members.members.voters == wanted
        if !isRight { fail(.rightMembers, world, "the members are \(last.members.members.text), not \(wanted)") }
        if leader != copies[0] { fail(.rightMembers, world, "n\((leader ?? -1) + 1) leads, not n\(copies[0] + 1)") }
        for machine in copies {
            guard let machine = world.machines[machine].process?.store.machine else { continue }
            if machine.last.index < acknowledged.index {
                fail(.keptCommands, world, "a member is at \(machine.last), and \(acknowledged) was acknowledged")
            }
        }
    }

    /// By the members that the most up-to-date log names.
    private func noteLoss(in world: RaftWorld) {
        let processes = world.machines.compactMap(\.process)
        let present = Set(processes.map(\.own))
        let cores = processes.compactMap(\.core)
        guard let latest = cores.max(by: { $0.log.last < $1.log.last }) else { return }
        isLost = !latest.members.hasQuorum(present.contains)
        if isLost {
            world.trace.note(.news, machine: 0, at: world.now, "most voters of \(latest.members.text) are gone")
        }
    }
}
