import Synchronization

/// Shares the state of slow scripts between loops, because SCRIPT KILL arrives on a different loop from the blocked
/// one.
final class ScriptControl: Sendable {
    private let running = Atomic<Int>(0)
    private let kills = Atomic<Int>(0)
    private let holding = Atomic<Bool>(false)
    private let limit = Atomic<Int64>(ScriptControl.millisecondsMax)

    /// A node that is silent for longer is taken for dead.
    static let millisecondsMax: Int64 = 2_000

    /// The time that a script may take: `lua-time-limit`. Zero is no limit in Redis, and the highest one here.
    var milliseconds: Int64 {
        get { limit.load(ordering: .relaxed) }
        set {
            limit.store(newValue == 0 ? Self.millisecondsMax : min(newValue, Self.millisecondsMax), ordering: .relaxed)
        }
    }

    /// A transaction with scripts has reserved all partitions and works on no copies, so other scripts need not wait.
    var holdsAllPartitions: Bool {
        get { holding.load(ordering: .relaxed) }
        set { holding.store(newValue, ordering: .relaxed) }
    }

    /// Registers a slow script. Returns the value to pass to `isKilled`.
    func begin() -> Int {
        running.add(1, ordering: .sequentiallyConsistent)
        return kills.load(ordering: .sequentiallyConsistent)
    }

    func end() { running.subtract(1, ordering: .sequentiallyConsistent) }

    func isKilled(since beginning: Int) -> Bool { kills.load(ordering: .relaxed) != beginning }

    /// Kills all slow scripts. Returns false if there are none.
    func kill() -> Bool {
        guard running.load(ordering: .sequentiallyConsistent) > 0 else { return false }
        kills.add(1, ordering: .sequentiallyConsistent)
        return true
    }
}
