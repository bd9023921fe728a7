import Cluster
import Host
import Reactor

/// Subscriptions to the key events of database 0 by clients that their token has put into another database. Such a
/// program believes that it is in database 0, and never hears of its keys. A pure core.
struct WrongDatabaseSubscriptions {
    private struct Entry {
        let database: UInt8
        var openCount = 0
        var endedAt = MonotonicTime.zero
    }

    private var entries: [[UInt8]: Entry] = [:]

    /// Further channels and patterns are not named.
    private static let namesMax = 4
    private static let shownBytesMax = 100
    private static let shownTime = Interval.hours(1)

    static func isOfDatabaseZero(_ name: [UInt8]) -> Bool {
        name.starts(with: "__keyevent@0__".utf8) || name.starts(with: "__keyspace@0__".utf8)
    }

    mutating func began(_ name: [UInt8], in database: DatabaseNumber, now: MonotonicTime) {
        entries = recent(now: now)
        guard entries[name] != nil || entries.count < Self.namesMax else { return }
        entries[name, default: Entry(database: database.value)].openCount += 1
    }

    mutating func ended(_ name: [UInt8], now: MonotonicTime) {
        guard let entry = entries[name], entry.openCount > 0 else { return }
        entries[name]?.openCount -= 1
        entries[name]?.endedAt = now
    }

    func diagnostics(now: MonotonicTime) -> [Diagnostic] {
        recent(now: now).map { name, entry in
            let shown = ForeignText.line(String(decoding: name.prefix(Self.shownBytesMax), as: UTF8.self))
            return Diagnostic(.subscriberDeaf, shown, "\(entry.database)", "\(entry.database)")
        }.sorted { $0.text < $1.text }
    }

    private func recent(now: MonotonicTime) -> [[UInt8]: Entry] {
        entries.filter { $0.value.openCount > 0 || now < $0.value.endedAt + Self.shownTime }
    }
}
