import RedisCommands

/// One loop's command statistics, except for the call counts, which `RESPLoopServer` keeps. Used only on its loop.
///
/// A command is counted where it came in, wherever its keys are. Time is added up only for commands that are measured
/// (`Command.isMeasured`).
final class CommandStatistics: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    /// The counts since the node started. Their `calls` stay zero.
    private(set) var counts: CommandCounts
    private(set) var errorCount: UInt64 = 0
    private var foreignCodeCount = 0

    /// Scripts make up their own codes, often from a key. Beyond these limits such an error counts as `ERR`.
    private static let foreignCodesMax = 128
    private static let codeBytesMax = 32
    private static let ownCodes: Set<String> = [
        "BUSYGROUP", "CLUSTERDOWN", "CROSSSLOT", "ERR", "EXECABORT", "INVALIDOBJ", "NOAUTH", "NOGROUP", "NOPERM",
        "NOPROTO", "NOREPLICAS", "NOSCRIPT", "NOTBUSY", "OOM", "TRYAGAIN", "UNBLOCKED", "WRONGPASS", "WRONGTYPE",
    ]

    init(rows: Int) {
        counts = CommandCounts(rows: rows)
    }

    func add(microseconds: UInt64, to row: Int) { counts.rows[row].microseconds &+= microseconds }

    /// Counts a command that ran and returned an error.
    func countFailure(_ error: CommandError, of row: Int) {
        counts.rows[row].failed &+= 1
        count(error)
    }

    /// Counts a command that was refused before it ran. `row` is nil for an unknown command.
    func countRejection(_ error: CommandError, of row: Int?) {
        if let row { counts.rows[row].rejected &+= 1 }
        count(error)
    }

    private func count(_ error: CommandError) {
        errorCount &+= 1
        var code = error.code
        if counts.errors[code] == nil, !Self.ownCodes.contains(code) {
            let fits = foreignCodeCount < Self.foreignCodesMax && code.utf8.count <= Self.codeBytesMax
            if fits { foreignCodeCount += 1 } else { code = "ERR" }
        }
        counts.errors[code, default: 0] &+= 1
    }
}

/// Counts of commands by their row in the table, and of errors by their code.
struct CommandCounts: Sendable {
    struct Row: Sendable {
        var calls: UInt64 = 0
        /// The total time of the measured calls.
        var microseconds: UInt64 = 0
        /// Calls that were refused before they ran, for example for their arity or permissions.
        var rejected: UInt64 = 0
        var failed: UInt64 = 0

        var isEmpty: Bool { calls == 0 && rejected == 0 }
    }

    var rows: [Row]
    /// Keyed by `CommandError.code`.
    var errors: [String: UInt64] = [:]

    init(rows: Int) {
        self.rows = Array(repeating: Row(), count: rows)
    }

    var calls: UInt64 { rows.reduce(0) { $0 &+ $1.calls } }
    var errorCount: UInt64 { errors.values.reduce(0, &+) }

    mutating func add(_ other: CommandCounts) {
        for index in rows.indices { rows[index] = Self.combine(rows[index], other.rows[index], &+) }
        errors.merge(other.errors, uniquingKeysWith: &+)
    }

    func since(_ base: CommandCounts) -> CommandCounts {
        var result = self
        for index in rows.indices { result.rows[index] = Self.combine(rows[index], base.rows[index], &-) }
        for (code, count) in base.errors { result.errors[code] = (errors[code] ?? 0) &- count }
        result.errors = result.errors.filter { $0.value > 0 }
        return result
    }

    private static func combine(_ one: Row, _ other: Row, _ operation: (UInt64, UInt64) -> UInt64) -> Row {
        Row(
            calls: operation(one.calls, other.calls),
            microseconds: operation(one.microseconds, other.microseconds),
            rejected: operation(one.rejected, other.rejected), failed: operation(one.failed, other.failed))
    }
}

extension CommandError {
    /// Its first word.
    var code: String { String(text.prefix { $0 != " " }) }
}
