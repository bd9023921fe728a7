internal import DequeModule
import Raft
import Reactor
import TestSupport

/// A bulk link of limited bandwidth. Entries wait for their turn on it, while heartbeats pass on the control link.
struct NarrowLink {
    let bytesPerSecond: UInt64
    private(set) var bytesSent = 0
    private var queue: Deque<(due: MonotonicTime, envelope: RaftEnvelope)> = []

    init(bytesPerSecond: UInt64) { self.bytesPerSecond = bytesPerSecond }

    var nextDue: MonotonicTime { queue.first?.due ?? .never }

    /// Returns false if the message is for the control link.
    mutating func enqueue(_ envelope: RaftEnvelope, at now: MonotonicTime) -> Bool {
        guard case .appendEntries(let append) = envelope.message.body, !append.entries.isEmpty else { return false }
        let bytes = append.entries.reduce(0) { $0 + $1.size }
        bytesSent += bytes
        let start = max(now, queue.last?.due ?? now)
        queue.append((start + .milliseconds(UInt64(bytes) * 1_000 / bytesPerSecond), envelope))
        return true
    }

    mutating func dequeue(at now: MonotonicTime) -> RaftEnvelope? { nextDue <= now ? queue.popFirst()?.envelope : nil }
}

/// A burst of commands for a group whose third member is behind a `NarrowLink`. It must catch up, and the link must
/// carry little twice.
///
/// Messages are a 500th of their real size here. So the rates stand for one partition's share, out of 16, of a link of
/// 25 to 60 Mbit/s.
struct NarrowRun {
    let seed: UInt64
    let mutant: Mutant?
    let keeping: Int

    private static let commands: UInt64 = 150
    private static let commandBytes = 400
    /// Milliseconds.
    private static let burst: UInt64 = 10_000
    private static let end: UInt64 = 300_000

    func run() -> (violation: Violation?, trace: Trace) {
        var random = SeededRandom(seed: seed, for: .shape)
        var configuration = RaftProcess.Configuration(machines: 3, copies: [0, 1, 2], mutant: mutant)
        configuration.bytesPerSecondToLast = .random(in: 400...950, using: &random)
        let world = World<RaftProcess>(
            seed: seed, shape: NetworkShape(using: &random), configurations: Array(repeating: configuration, count: 3),
            keeping: keeping)
        let watch = RaftWatch()
        world.afterTurn = { world, machine in watch.check(at: machine, in: world) }
        world.machines[0].configuration.isFounder = true
        for machine in 0..<3 { world.putIntoService(machine) }

        let payload = [UInt8](repeating: 0, count: Self.commandBytes)
        for number in 1...Self.commands {
            world.schedule(at: SimulatedTime(milliseconds: Self.burst + 20 * number)) { world in
                watch.noteAsked(number, isRead: false)
                _ = world.ask(watch.leader ?? 0, number.littleEndianBytes + payload)
            }
        }
        world.run(until: SimulatedTime(milliseconds: Self.end))
        return (watch.violation ?? judge(world, done: watch.counts.done), world.trace)
    }

    private func judge(_ world: World<RaftProcess>, done: Int) -> Violation? {
        let processes = world.machines.compactMap(\.process)
        let sent = processes.reduce(0) { $0 + ($1.narrowLink?.bytesSent ?? 0) }
        let needed = Int(Self.commands) * Self.commandBytes
        guard 2 * sent <= 3 * needed else {
            return Violation(invariant: .fewResends, time: world.now, text: "\(sent) bytes were sent for \(needed)")
        }
        let lasts = processes.map(\.store.last)
        guard done == 0 || Set(lasts).count > 1 else { return nil }
        return Violation(invariant: .progress, time: world.now, text: "the logs end at \(lasts) after \(done) commands")
    }
}
