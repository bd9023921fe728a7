import Cluster
import Reactor
import RedisCommands

/// The commands that the current script has called, for INFO and MONITOR. They are reported when the script ends, so
/// that one that is run again reports them once. Each loop reuses one.
struct ScriptTrace {
    /// If false, the commands are only shown to monitors.
    var isCounted = true
    /// By row of the command table.
    private var calls: [UInt64]
    private var calledRows: [Int] = []
    private var failures: [(row: Int, error: CommandError)] = []
    private var shown: [(command: Command, words: ArgumentList)] = []
    private var heldBytes = 0

    /// A script whose trace grows beyond this reports it early.
    private static let heldBytesMax = 1 << 20
    /// Bytes of bookkeeping for one failure or shown command.
    private static let heldOverhead = 64

    init(rows: Int) { calls = Array(repeating: 0, count: rows) }

    var isFull: Bool { heldBytes > Self.heldBytesMax }

    mutating func count(_ row: Int) {
        if calls[row] == 0 { calledRows.append(row) }
        calls[row] += 1
    }

    mutating func countFailure(_ error: CommandError, of row: Int) {
        failures.append((row, error))
        heldBytes += Self.heldOverhead + error.text.utf8.count
    }

    mutating func recordCommand(_ command: Command, _ words: Arguments) {
        shown.append((command, ArgumentList(words)))
        heldBytes += Self.heldOverhead + words.byteCount
    }

    mutating func report(to redis: LoopRedis, in database: DatabaseID) {
        if isCounted {
            for row in calledRows { redis.resp.count(row, calls: calls[row]) }
            for (row, error) in failures { redis.executor.statistics.countFailure(error, of: row) }
        }
        for (command, words) in shown {
            redis.pubsub.showToMonitors(command, words.arguments, from: "lua", in: database)
        }
        forget()
    }

    mutating func forget() {
        for row in calledRows { calls[row] = 0 }
        calledRows.removeAll(keepingCapacity: true)
        if heldBytes > 0 {
            failures = []
            shown = []
            heldBytes = 0
        }
    }
}
