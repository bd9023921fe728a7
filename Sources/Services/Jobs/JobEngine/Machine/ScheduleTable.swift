import Cluster
import Reactor

/// The schedules of a partition.
final class ScheduleTable {
    struct Row {
        var timing: ScheduleTiming
        var details: ScheduleDetails
    }

    /// The revision of the most recently changed schedule.
    private(set) var revision: UInt64

    private let insert: Statement
    private let update: Statement
    private let delete: Statement
    private let selectByNumber: Statement
    private let selectByName: Statement
    private let selectPage: Statement
    private let selectChanged: Statement
    private let selectCount: Statement
    /// Nil before version 12.
    private let updateCounts: Statement?

    private static let timing = "number, revision, last, cron, zone, skips, paused, length(job)"

    private static func columns(in database: Database) throws(DatabaseError) -> String {
        let later = try JobSchema.machineVersion(of: database) >= .gates ? "gated, joined, stored" : "0, 0, NULL"
        return "\(timing), name, queue, created, tick, job, \(later)"
    }

    init(_ database: Database) throws(DatabaseError) {
        updateCounts =
            try JobSchema.machineVersion(of: database) < .gates
            ? nil : try database.prepare("UPDATE schedules SET gated = ?, joined = ?, stored = ? WHERE number = ?")
        insert = try database.prepare(
            """
            INSERT OR REPLACE INTO schedules (number, revision, last, cron, zone, skips, paused, name, queue, created,
                tick, job) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
            """)
        update = try database.prepare("UPDATE schedules SET last = ?, tick = ifnull(?, tick) WHERE number = ?")
        delete = try database.prepare("DELETE FROM schedules WHERE number = ?")
        let select = "SELECT \(try Self.columns(in: database)) FROM schedules"
        selectByNumber = try database.prepare("\(select) WHERE number = ?")
        selectByName = try database.prepare("\(select) WHERE name = ? AND queue = ?")
        selectPage = try database.prepare(
            """
            \(select) WHERE (name, queue) > (?1, ?2) AND name <= ifnull(?3, x'') AND queue = ifnull(?4, queue)
            ORDER BY name, queue LIMIT ?5
            """)
        selectChanged = try database.prepare(
            "SELECT \(Self.timing) FROM schedules WHERE revision > ? ORDER BY revision LIMIT ?")
        selectCount = try database.prepare("SELECT count(*) FROM schedules")
        revision = try database.prepare("SELECT max(revision) FROM schedules").first { $0.uint(0) } ?? 0
    }

    var count: Int {
        get throws(DatabaseError) { try selectCount.first { $0.int(0) } ?? 0 }
    }

    func row(_ number: UInt64) throws(DatabaseError) -> Row? { try read(selectByNumber.bind(number)).first }

    func row(_ name: ScheduleName) throws(DatabaseError) -> Row? {
        try read(selectByName.bind(name.id).bind(name.queue)).first
    }

    func page(_ filter: ScheduleFilter) throws(DatabaseError) -> [ScheduleDetails] {
        let first = ScheduleName(queue: "", id: filter.id ?? "")
        let after = max(filter.after ?? first, first)
        // SQLite sorts a blob above all text, so `x''` is no bound.
        selectPage.bind(after.id).bind(after.queue).bind(filter.id).bind(filter.queue)
        return try read(selectPage.bind(min(filter.limit, JobLimits.schedulesPerPageMax))).map(\.details)
    }

    func timings(after revision: UInt64) throws(DatabaseError) -> [ScheduleTiming] {
        try Self.requireReadable(
            try selectChanged.bind(revision).bind(JobLimits.rowsPerPageMax).all { ScheduleTiming($0) })
    }

    func save(_ details: ScheduleDetails, number: UInt64, revision: UInt64, last: WallTime) throws(DatabaseError) {
        self.revision = revision
        let schedule = details.schedule
        var writer = WireWriter(capacity: 256)
        schedule.job.writeWithPlan(to: &writer)
        insert.bind(number).bind(revision).bind(last).bind(schedule.cron).bind(schedule.zone)
        insert.bind(schedule.skipsMissed ? 1 : 0).bind(details.isPaused ? 1 : 0).bind(details.name.id)
        try insert.bind(details.name.queue).bind(details.createdAt).bind(details.lastTick).run(blob: writer.bytes)
        try saveCounts(of: details, number: number)
    }

    /// Writes the columns of version 12, which need no new revision.
    func saveCounts(of details: ScheduleDetails, number: UInt64) throws(DatabaseError) {
        updateCounts?.bind(details.schedule.isGatedBesideLimit ? 1 : 0).bind(details.joinedTicks)
        try updateCounts?.bind(details.storedAt).bind(number).run()
    }

    func note(_ firing: Firing) throws(DatabaseError) {
        try update.bind(firing.through).bind(firing.tick).bind(firing.number).run()
    }

    func delete(_ number: UInt64) throws(DatabaseError) { try delete.bind(number).run() }

    static func unreadable(in database: Database) throws(DatabaseError) -> [UInt64] {
        try database.ids(of: "SELECT \(try columns(in: database)) FROM schedules") { decode($0) != nil }
    }

    private func read(_ select: Statement) throws(DatabaseError) -> [Row] {
        try Self.requireReadable(try select.all { Self.decode($0) })
    }

    private static func decode(_ row: borrowing DatabaseRow) -> Row? {
        guard let timing = ScheduleTiming(row), row.hasCount(14) else { return nil }
        let bytes = row.blob(12)
        var reader = WireReader(bytes.span)
        guard let job = try? NewJob(readingWithPlan: &reader) else { return nil }
        var schedule = Schedule(cron: timing.cron, zone: timing.zone, job: job)
        schedule.skipsMissed = timing.skipsMissed
        schedule.isGatedBesideLimit = row.int(13) != 0
        let details = ScheduleDetails(
            name: ScheduleName(queue: row.text(9), id: row.text(8)), schedule: schedule, isPaused: timing.isPaused,
            createdAt: row.time(10), lastTick: row.isNull(11) ? nil : row.time(11),
            storedAt: row.isNull(15) ? nil : row.time(15), joinedTicks: row.int(14))
        return Row(timing: timing, details: details)
    }

    private static func requireReadable<Value>(_ rows: [Value?]) throws(DatabaseError) -> [Value] {
        guard rows.allSatisfy({ $0 != nil }) else { throw DatabaseError(.corrupt, "a schedule can't be read") }
        return rows.compactMap(\.self)
    }
}

extension ScheduleTiming {
    fileprivate init?(_ row: borrowing DatabaseRow) {
        guard row.hasCount(1), row.hasTime(2) else { return nil }
        self.init(
            number: row.uint(0), revision: row.uint(1), last: row.time(2), cron: row.text(3), zone: row.text(4),
            skipsMissed: row.int(5) != 0, isPaused: row.int(6) != 0, size: row.int(7))
    }
}
