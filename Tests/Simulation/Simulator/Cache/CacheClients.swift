import Cluster
import Reactor
import Replication
import TestSupport

/// Clients at all nodes, and what they were told: the history that invariants are about.
final class CacheClients {
    typealias CacheWorld = World<ClusterProcess>

    struct Exchange {
        let operation: CacheOperation
        let machine: Int
        let boot: Int
        let startedAt: SimulatedTime
        var endedAt: SimulatedTime?
        /// Nil: none came, or none yet.
        var answer: CacheAnswer?

        var place: Place { Place(partition: operation.partition, key: operation.key) }

        var outcome: CacheOutcome? {
            if case .done(let outcome, _, _) = answer { outcome } else { nil }
        }

        /// Not everybody who may hold something newer had been asked: what others do may not follow from it.
        var isPartial: Bool {
            if case .done(_, _, let isPartial) = answer { isPartial } else { false }
        }

        var copies: Int {
            if case .done(_, let copies, _) = answer { copies } else { 0 }
        }
    }

    /// By the numbers of the operations, less one.
    private(set) var history: [Exchange] = []
    private let partitions: [PartitionID]
    private let hasLists: Bool
    private var random: SeededRandom
    /// The last value seen for each key, used for compare-and-set.
    private var seen: [Place: UInt64] = [:]

    private var lastDrawn: Place?

    struct Place: Hashable {
        let partition: PartitionID
        let key: UInt64
    }

    /// Milliseconds. They begin when the cluster has formed, and go on while it heals.
    static let beginning: UInt64 = 8_000
    static let end: UInt64 = 290_000

    init(seed: UInt64, partitions: [PartitionID], hasLists: Bool) {
        self.hasLists = hasLists
        self.partitions = partitions
        random = SeededRandom(seed: seed, for: .clients)
    }

    var counts: (asked: Int, done: Int) { (history.count, history.count { $0.outcome != nil }) }

    func start(in world: CacheWorld) {
        world.schedule(at: SimulatedTime(milliseconds: Self.beginning)) { self.goOn($0) }
    }

    /// Read leases lapse between sparse requests, and matter only just after a copy's removal. So wherever a fault
    /// begins or ends, all nodes read without a pause, requests come faster, and one node streams increments.
    func rush(around schedule: FaultSchedule, in world: CacheWorld) {
        let times = Set(schedule.faults.flatMap { [$0.start, $0.start + $0.duration] })
        let steps = Set(times.flatMap { ($0 - Self.rushLead) / Self.rushStep...($0 + Self.rushTime) / Self.rushStep })
        for step in steps.sorted() {
            world.schedule(at: SimulatedTime(milliseconds: step * Self.rushStep)) { world in
                for machine in world.machines where machine.isInService { _ = world.ask(machine.index, []) }
                self.ask(world)
                self.stream(round: Int(step * Self.rushStep / Self.streamTime), world)
            }
        }
    }

    /// Milliseconds.
    private static let (rushLead, rushTime, rushStep): (UInt64, UInt64, UInt64) = (100, 1_200, 25)

    /// A stream keeps its node and its key for this many milliseconds.
    private static let streamTime: UInt64 = 10_000

    private func stream(round: Int, _ world: CacheWorld) {
        let machine = round % world.machines.count
        let counter = (0..<CacheLayout.firmKeys).lazy.map(CacheLayout.key).first { CacheLayout.use(of: $0) == .counter }
        guard world.machines[machine].isInService, let counter else { return }
        let operation = CacheOperation(
            number: UInt64(history.count + 1), partition: partitions[round / 2 % partitions.count], key: counter,
            kind: .increment, expected: 0, time: 0, acks: nil, patience: ForwardDeadline.changeTimeMax)
        send(operation, to: machine, world)
    }

    private func goOn(_ world: CacheWorld) {
        ask(world)
        // Bursts, and time between them.
        let gap =
            Bool.random(using: &random)
            ? UInt64.random(in: 0...8_000, using: &random)
            : .random(in: 0...440_000, using: &random)
        let next = world.now.after(microseconds: gap)
        if next.milliseconds < Self.end { world.schedule(at: next) { self.goOn($0) } }
    }

    private func ask(_ world: CacheWorld) {
        let operation = draw()
        let machines = world.machines.filter(\.isInService)
        let choice = Int.random(in: 0..<1_000, using: &random)
        guard !machines.isEmpty else { return }
        lastDrawn = Place(partition: operation.partition, key: operation.key)
        send(operation, to: machines[choice % machines.count].index, world)
    }

    private func send(_ operation: CacheOperation, to index: Int, _ world: CacheWorld) {
        let machine = world.machines[index]
        history.append(
            Exchange(operation: operation, machine: machine.index, boot: machine.boot, startedAt: world.now))
        if !world.ask(machine.index, operation.bytes) { end(operation.number, .refused, at: world.now) }
    }

    /// As many draws for each, so that what a client sees changes nothing but its comparisons. Every other one is about
    /// the key of the one before: what is hot is written by several at once, just when its primary changes too.
    private func draw() -> CacheOperation {
        let isHot = Bool.random(using: &random)
        var partition = partitions[Int.random(in: 0..<partitions.count, using: &random)]
        let (firm, spare) = (CacheLayout.firmKeys, CacheLayout.spareKeys)
        let choice = Int.random(in: 0..<100, using: &random)
        let index = Int.random(in: 0..<firm * spare, using: &random)
        var key = CacheLayout.key(Int.random(in: 0..<100, using: &random) < 80 ? index % firm : firm + index % spare)
        if hasLists, Bool.random(using: &random) { key = CacheLayout.lists[index % 2] }
        if isHot, let last = lastDrawn { (partition, key) = (last.partition, last.key) }
        let time = Interval.random(in: 1_000...40_000, using: &random)
        let acks = UInt8.random(in: 0...20, using: &random)
        let patience: Interval = [200, 1_000, 5_000, 5_000][Int.random(in: 0..<4, using: &random)]
        let use = CacheLayout.use(of: key)
        let kind: CacheOperation.Kind
        switch use {
        case .counter: kind = choice < 30 ? .get : .increment
        case .register: kind = choice < 35 ? .get : choice < 75 ? .put : choice < 88 ? .delete : .compareAndSet
        case .list: kind = choice < 60 ? .push : choice < 80 ? .pop : choice < 97 ? .move : .rename
        case .spare: kind = choice < 20 ? .get : .put
        case .ending: kind = choice < 35 ? .get : choice < 70 ? .put : choice < 85 ? .expire : .delete
        }
        return CacheOperation(
            number: UInt64(history.count + 1), partition: partition, key: key, kind: kind,
            expected: seen[Place(partition: partition, key: key)] ?? 0, time: use == .ending ? time : 0,
            acks: acks <= 2 && kind != .get && use != .list ? acks : nil, patience: patience)
    }

    func end(_ number: UInt64, _ answer: CacheAnswer, at now: SimulatedTime) {
        let index = Int(number) - 1
        guard history[index].answer == nil else { return }
        history[index].answer = answer
        history[index].endedAt = now
        let operation = history[index].operation
        if let value = history[index].outcome?.value {
            seen[Place(partition: operation.partition, key: operation.key)] = value
        }
    }
}

extension CacheClients.Exchange: CustomStringConvertible {
    var description: String {
        let end = endedAt.map { " → \($0)" } ?? ""
        let answer: String =
            switch self.answer {
            case .done(let outcome, let copies, let isPartial):
                "\(outcome.value.map { "\($0)" } ?? "nothing") of \(outcome.version.milliseconds % 1_000_000)."
                    + "\(outcome.version.counter)/\(outcome.version.node)\(outcome.isWritten ? ", written" : ""), "
                    + "\(copies) copies\(isPartial ? ", partial" : "")"
            case .refused: "refused"
            case .unknown: "unknown"
            case nil: "no answer"
            }
        let acks = operation.acks.map { " acks=\($0)" } ?? ""
        return "\(startedAt)\(end) n\(machine + 1) #\(operation.number) \(operation.kind)\(acks): \(answer)"
    }
}
