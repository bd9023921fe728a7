package import Reactor

/// Stores the minutes of a timeline and ended alerts for 14 days, in SQLite, on a thread of its own.
///
/// Plots are not worth stopping a node for: if the disk fails, the first error is reported, minutes are lost, and
/// everything else continues.
package final class TimelineFile: Sendable {
    private enum Item: Sendable {
        case saveMinute(Timeline.Minute)
        case read(Span, reply: @Sendable ([Timeline.Minute]) -> Void)
        case keepAlert([UInt8], endedAt: WallTime)
        case readAlerts(reply: @Sendable ([[UInt8]]) -> Void)
        case close(reply: @Sendable () -> Void)
    }

    /// A range of minutes to read.
    package struct Span: Sendable {
        /// The first minute, counted from 1970.
        package let first: UInt64
        /// How many minutes are combined into one.
        package let step: UInt64
        /// The only line to read. Nil: all lines.
        package let line: String?

        package init(first: UInt64, step: UInt64, line: String? = nil) {
            self.first = first
            self.step = step
            self.line = line
        }
    }

    package static let minutesMax: UInt64 = 14 * 24 * 60
    package static let alertsMax = 2_000

    private let thread: WorkThread<Item>

    /// - Parameter failed: receives the first error, on the thread of the file.
    package init(_ path: String, failed: @escaping @Sendable (DatabaseError) -> Void) throws(UVError) {
        let table = TimelineTable(path, failed: failed)
        thread = try WorkThread { items in
            for item in items {
                switch item {
                case .saveMinute(let minute): table.saveMinute(minute)
                case .read(let span, let reply): reply(table.read(span))
                case .keepAlert(let json, let time): table.keepAlert(json, endedAt: time)
                case .readAlerts(let reply): reply(table.readAlerts())
                case .close(let reply):
                    table.close()
                    reply()
                }
            }
        }
    }

    package func saveMinute(_ minute: Timeline.Minute) { thread.send(.saveMinute(minute)) }

    /// Calls `reply` with the minutes in order, on the thread of the file.
    package func read(_ span: Span, reply: @escaping @Sendable ([Timeline.Minute]) -> Void) {
        thread.send(.read(span, reply: reply))
    }

    package func keepAlert(_ json: [UInt8], endedAt time: WallTime) { thread.send(.keepAlert(json, endedAt: time)) }

    /// Calls `reply` on the thread of the file.
    package func readAlerts(reply: @escaping @Sendable ([[UInt8]]) -> Void) { thread.send(.readAlerts(reply: reply)) }

    /// Must be the last call.
    package func close(reply: @escaping @Sendable () -> Void) {
        thread.send(.close(reply: reply))
        thread.stop()
    }
}

/// The database behind a `TimelineFile`, opened on first use.
private final class TimelineTable: @unchecked Sendable {
    // Used only on the thread of its `TimelineFile`.

    private let path: String
    private let failed: @Sendable (DatabaseError) -> Void
    private var database: Database?
    private var hasFailed = false

    /// Size of the write-ahead log that triggers a checkpoint.
    private static let walBytesMax = 1 << 20
    /// Values are stored as integers, multiplied by this.
    private static let precision = 1e4

    init(_ path: String, failed: @escaping @Sendable (DatabaseError) -> Void) {
        self.path = path
        self.failed = failed
    }

    func saveMinute(_ minute: Timeline.Minute) {
        attempt { database throws(DatabaseError) in
            try database.execute("BEGIN")
            do throws(DatabaseError) {
                let name = try database.prepare("INSERT OR IGNORE INTO lines (name) VALUES (?)")
                let value = try database.prepare(
                    "INSERT OR REPLACE INTO minutes SELECT ?, id, ? FROM lines WHERE name = ?")
                for item in minute.values {
                    try name.bind(item.line).run()
                    let whole = Int(exactly: (item.value * Self.precision).rounded()) ?? .max
                    try value.bind(minute.number).bind(whole).bind(item.line).run()
                }
                let oldest = minute.number - min(minute.number, TimelineFile.minutesMax)
                try database.prepare("DELETE FROM minutes WHERE minute < ?").bind(oldest).run()
                try database.execute("COMMIT")
            } catch {
                // After a full disk SQLite has rolled back already, and a second try would hide the reason.
                if database.isInTransaction { try? database.execute("ROLLBACK") }
                throw error
            }
            if database.walBytes > Self.walBytesMax { try database.checkpointWAL() }
        }
    }

    func read(_ span: TimelineFile.Span) -> [Timeline.Minute] {
        var rows: [(minute: UInt64, value: Timeline.Minute.Value)] = []
        attempt { database throws(DatabaseError) in
            // For breakers the worst state counts, for everything else the average.
            let statement = try database.prepare(
                """
                SELECT minute / ?1 * ?1 AS start, name,
                    CAST(CASE WHEN name LIKE 'breaker:%' THEN max(value) ELSE avg(value) END AS INTEGER)
                FROM minutes JOIN lines ON id = line WHERE minute >= ?2 AND ?3 IN ('', name)
                GROUP BY start, line ORDER BY start, name
                """)
            rows = try statement.bind(span.step).bind(span.first).bind(span.line ?? "").all { row in
                (row.uint(0), Timeline.Minute.Value(line: row.text(1), value: Double(row.int(2)) / Self.precision))
            }
        }
        var minutes: [Timeline.Minute] = []
        var values: [Timeline.Minute.Value] = []
        for (index, row) in rows.enumerated() {
            values.append(row.value)
            guard index == rows.count - 1 || rows[index + 1].minute != row.minute else { continue }
            minutes.append(Timeline.Minute(number: row.minute, values: values))
            values.removeAll(keepingCapacity: true)
        }
        return minutes
    }

    func keepAlert(_ json: [UInt8], endedAt time: WallTime) {
        attempt { database throws(DatabaseError) in
            let text = String(decoding: json, as: UTF8.self)
            try database.prepare("INSERT INTO alerts (ended, json) VALUES (?, ?)").bind(time).bind(text).run()
            let trim = try database.prepare(
                "DELETE FROM alerts WHERE ended < ? OR id <= (SELECT max(id) FROM alerts) - ?")
            try trim.bind(time - .minutes(TimelineFile.minutesMax)).bind(TimelineFile.alertsMax).run()
        }
    }

    func readAlerts() -> [[UInt8]] {
        var alerts: [[UInt8]] = []
        attempt { database throws(DatabaseError) in
            alerts = try database.prepare("SELECT json FROM alerts ORDER BY id").all { Array($0.text(0).utf8) }
        }
        return alerts
    }

    func close() {
        attempt { database throws(DatabaseError) in try database.checkpointWAL() }
        database?.close()
        database = nil
    }

    private func attempt(_ work: (Database) throws(DatabaseError) -> Void) {
        do throws(DatabaseError) {
            if database == nil { database = try open() }
            if let database { try work(database) }
        } catch {
            if !hasFailed { failed(error) }
            hasFailed = true
            guard error.kind == .corrupt else { return }
            // Keep the damaged file for inspection and start a new one.
            database?.close()
            database = nil
            HostFile.rename(path + "-wal", to: path + ".damaged-wal")
            HostFile.rename(path, to: path + ".damaged")
        }
    }

    private func open() throws(DatabaseError) -> Database {
        let database = try Database(path)
        try database.execute(
            """
            CREATE TABLE IF NOT EXISTS lines (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
            CREATE TABLE IF NOT EXISTS minutes (
                minute INTEGER NOT NULL, line INTEGER NOT NULL, value INTEGER NOT NULL, PRIMARY KEY (minute, line)
            ) WITHOUT ROWID;
            CREATE TABLE IF NOT EXISTS alerts (id INTEGER PRIMARY KEY, ended INTEGER NOT NULL, json TEXT NOT NULL);
            DELETE FROM lines WHERE id NOT IN (SELECT line FROM minutes);
            """)
        return database
    }
}
