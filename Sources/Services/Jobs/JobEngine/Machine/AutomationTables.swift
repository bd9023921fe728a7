import Cluster
import Reactor

/// The rules of queues, the plans and limit keys of jobs, and the schedules.
final class AutomationTables {
    let rules: RuleTable
    let keys: KeyTable
    var schedules: ScheduleTable
    private(set) var isSuspended: Bool

    private let database: Database
    private let insertPlan: Statement
    private let selectPlan: Statement
    private let deletePlan: Statement

    init(_ database: Database) throws(DatabaseError) {
        self.database = database
        rules = try RuleTable(database)
        keys = try KeyTable(database)
        schedules = try ScheduleTable(database)
        isSuspended = try database.prepare("SELECT 1 FROM suspension").first { _ in true } ?? false
        insertPlan = try database.prepare("INSERT INTO plans (id, plan) VALUES (?, ?)")
        selectPlan = try database.prepare("SELECT plan FROM plans WHERE id = ?")
        deletePlan = try database.prepare("DELETE FROM plans WHERE id = ?")
    }

    var status: AutomationStatus {
        AutomationStatus(isSuspended: isSuspended, rules: rules.byName, scheduleRevision: schedules.revision)
    }

    /// When a rate lets the next job through.
    var nextWake: WallTime? {
        get throws(DatabaseError) { [rules.throttled.values.min(), try keys.nextWake].compactMap(\.self).min() }
    }

    func insert(_ plan: JobPlan, of id: JobID) throws(DatabaseError) {
        try insertPlan.bind(id.rawValue).run(blob: plan.bytes)
    }

    func plan(of job: JobRow) throws(DatabaseError) -> JobPlan? {
        guard job.extras.contains(.plan) else { return nil }
        let bytes = try selectPlan.bind(job.id.rawValue).first { $0.blob(0) } ?? []
        guard let plan = Self.plan(in: bytes) else { throw JobTables.damaged(job.id) }
        return plan
    }

    private static func plan(in bytes: [UInt8]) -> JobPlan? {
        var reader = WireReader(bytes.span)
        return try? JobPlan(reading: &reader)
    }

    /// The jobs whose plans are missing, cannot be decoded, or disagree with the job about a limit.
    static func unreadablePlans(in database: Database) throws(DatabaseError) -> [JobID] {
        let flags: JobRow.Extras = [.plan, .limit]
        // A job gets its limit key only when its sequence lets it in, which may never happen.
        let ungated: JobRow.Extras = [.behind, .overtaken, .gated]
        let select = """
            SELECT id, plan, extras & \(flags.rawValue) AS flags, extras & \(ungated.rawValue)
            FROM jobs LEFT JOIN plans USING (id) WHERE flags
            """
        let ids = try database.ids(of: select) { row in
            guard let plan = plan(in: row.blob(1)) else { return false }
            if row.int(2) == Int(JobRow.Extras.plan.rawValue) { return plan.limit == nil || row.int(3) != 0 }
            return row.int(2) == Int(flags.rawValue) && plan.limit != nil
        }
        return ids.map(JobID.init(rawValue:))
    }

    func deletePlan(of id: JobID) throws(DatabaseError) { try deletePlan.bind(id.rawValue).run() }

    /// Stops pushes and schedules, if there are any: a restored copy must not call the application by itself.
    func suspend() throws(DatabaseError) {
        let count = try schedules.count
        guard count > 0 || rules.byName.values.contains(where: \.isPushed) else { return }
        try database.execute("INSERT OR IGNORE INTO suspension VALUES (1)")
        isSuspended = true
    }

    func resume() throws(DatabaseError) {
        try database.execute("DELETE FROM suspension")
        isSuspended = false
    }
}

/// The rules of all queues that have any, read once and written through.
final class RuleTable {
    struct Row {
        let name: String
        var setup: QueueSetup
        var window = RateWindow()
    }

    private(set) var rows: [QueueID: Row] = [:]
    private(set) var byName: [String: QueueRules] = [:]
    /// Queues that have used up their rate, each with the time at which it has room again.
    private(set) var throttled: [QueueID: WallTime] = [:]
    /// Queues that may have gained room since their workers were last woken.
    var freed: Set<QueueID> = []

    private let insert: Statement
    private let update: Statement
    private let delete: Statement

    init(_ database: Database) throws(DatabaseError) {
        insert = try database.prepare("INSERT OR REPLACE INTO rules (id, recent, setup) VALUES (?, ?, ?)")
        update = try database.prepare("UPDATE rules SET recent = ? WHERE id = ?")
        delete = try database.prepare("DELETE FROM rules WHERE id = ?")

        let all = try database.prepare("SELECT id, name, recent, setup FROM rules JOIN queues USING (id)").all {
            (QueueID(rawValue: $0.int(0)), $0.text(1), $0.blob(2), $0.blob(3))
        }
        for (queue, name, recent, bytes) in all {
            guard let setup = Self.setup(in: bytes) else {
                throw DatabaseError(.corrupt, "the rules of a queue can't be read")
            }
            byName[name] = setup.rules
            remember(Row(name: name, setup: setup, window: RateWindow(recent)), queue)
        }
        freed = []
    }

    private static func setup(in bytes: [UInt8]) -> QueueSetup? {
        var reader = WireReader(bytes.span)
        return try? QueueSetup(reading: &reader)
    }

    static func unreadable(in database: Database) throws(DatabaseError) -> [QueueID] {
        let ids = try database.ids(of: "SELECT id, setup FROM rules") { setup(in: $0.blob(1)) != nil }
        return ids.map { QueueID(rawValue: Int(truncatingIfNeeded: $0)) }
    }

    subscript(queue: QueueID) -> QueueRules? { rows.isEmpty ? nil : rows[queue]?.setup.rules }

    func set(_ rules: QueueRules, of queue: QueueRow, at time: WallTime) throws(DatabaseError) {
        guard rules != QueueRules() else {
            rows[queue.id] = nil
            byName[queue.name] = nil
            throttled[queue.id] = nil
            freed.insert(queue.id)
            return try delete.bind(queue.id.rawValue).run()
        }

        let before = rows[queue.id]
        let setup = QueueSetup(rules: rules, createdAt: before?.setup.createdAt ?? time, updatedAt: time)
        var row = Row(name: queue.name, setup: setup)
        if let before, before.setup.rules.limit.rate?.per == rules.limit.rate?.per { row.window = before.window }
        var writer = WireWriter(capacity: 256)
        setup.write(to: &writer)
        try insert.bind(queue.id.rawValue).bind(row.window.bytes).run(blob: writer.bytes)
        byName[queue.name] = rules
        remember(row, queue.id)
    }

    func noteLeases(_ count: Int, in queue: QueueID, at time: WallTime) throws(DatabaseError) {
        guard count > 0, let rate = self[queue]?.limit.rate else { return }
        try changeWindow(of: queue) { $0.add(count, of: rate, at: time) }
    }

    func changeWindow(of queue: QueueID, _ change: (inout RateWindow) -> Void) throws(DatabaseError) {
        guard var row = rows[queue] else { return }
        change(&row.window)
        try update.bind(row.window.bytes).bind(queue.rawValue).run()
        remember(row, queue)
    }

    private func remember(_ row: Row, _ queue: QueueID) {
        rows[queue] = row
        let isFull = row.setup.rules.limit.rate.map { row.window.used(at: .zero) >= $0.count } ?? false
        throttled[queue] = isFull ? row.window.firstEnd : nil
        freed.insert(queue)
    }
}
