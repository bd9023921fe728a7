import Cluster
import Host
import Reactor
import RedisCommands

/// Calls that this node has refused or ended in the last hour. Libraries often drop the error, so only `tribe status`
/// can tell. A pure core.
struct RecentRefusals {
    private struct Call: Hashable {
        /// From the command table, so there are few.
        let name: String
        let database: UInt8
    }

    /// By the minute in which they were refused.
    private var counts: [UInt64: [Call: Int]] = [:]

    /// Milliseconds.
    private static let minute: UInt64 = 60_000
    private static let minutesKept: UInt64 = 60
    private static let callsShownMax = 8
    /// Fewer refusals may be somebody's typing errors.
    private static let repeatedMin = 3

    mutating func count(_ name: String, in database: DatabaseNumber, now: MonotonicTime) {
        if counts[now.milliseconds / Self.minute] == nil { counts = recent(now: now) }
        counts[now.milliseconds / Self.minute, default: [:]][
            Call(name: name, database: database.value), default: 0] += 1
    }

    func areRepeated(now: MonotonicTime) -> Bool {
        recent(now: now).values.flatMap(\.values).reduce(0, +) >= Self.repeatedMin
    }

    /// The warning about calls that a durable database would have run, if there were any.
    func diagnostic(now: MonotonicTime) -> Diagnostic? {
        guard let calls = summary(now: now) else { return nil }
        var diagnostic = Diagnostic(.callsRefused, calls, CommandError.databaseAdvice)
        if !areRepeated(now: now) { diagnostic.conditions = [] }
        return diagnostic
    }

    /// The most frequent calls and their counts, if there were any.
    func summary(now: MonotonicTime) -> String? {
        let totals = recent(now: now).values.reduce(into: [Call: Int]()) { $0.merge($1, uniquingKeysWith: +) }
        guard !totals.isEmpty else { return nil }
        let calls = totals.sorted {
            ($1.value, $0.key.name, $0.key.database) < ($0.value, $1.key.name, $1.key.database)
        }
        let shown = calls.prefix(Self.callsShownMax).map { "\($0.name) in database \($0.database) (\($1))" }
        return shown.joined(separator: ", ") + (calls.count > shown.count ? ", and others" : "")
    }

    private func recent(now: MonotonicTime) -> [UInt64: [Call: Int]] {
        counts.filter { $0.key + Self.minutesKept > now.milliseconds / Self.minute }
    }
}

extension CommandExecutor {
    /// Counts the error of a client's command if a durable database would have avoided it. A script that has run has
    /// counted its own refusals, including those that it caught.
    func noteRefusal(_ error: CommandError, of command: Command, in database: DatabaseID) {
        guard error.hasDatabaseAdvice, !command.isScript || error == .scriptCrossSlot else { return }
        countRefusal(of: command.name.trimmingPrefix("scoped-").uppercased(), in: database)
    }

    /// The same for a transaction that watches keys.
    func noteRefusal(_ error: CommandError, afterWatchIn database: DatabaseID) {
        if error.hasDatabaseAdvice { countRefusal(of: "WATCH", in: database) }
    }

    func countRefusal(of name: String, in database: DatabaseID) {
        guard hasOthers else { return }
        let number = node.live.number(of: database)
        redis.tell { $0.recentRefusals.count(name, in: number, now: $0.loop.monotonicNow) }
    }

    func countEndedScript(in database: DatabaseID) {
        let number = node.live.number(of: database)
        redis.tell { $0.endedScripts.count("EVAL or EVALSHA", in: number, now: $0.loop.monotonicNow) }
    }
}
