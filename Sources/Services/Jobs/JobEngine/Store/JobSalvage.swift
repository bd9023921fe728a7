package import Cluster
import DequeModule
import Raft
import Reactor

/// Makes a new file of the rows that can still be read in a damaged one (Job rule 17). Indexes and counts are rebuilt.
/// A job whose payload is lost stays, and is dead once its turn comes. Blocking.
package struct JobSalvage: Sendable {
    package private(set) var jobs = 0
    /// Jobs that the queues had counted and that are gone, or have lost their payloads.
    package private(set) var lost = 0
    /// The numbers of durable databases that are empty now.
    package private(set) var lostGroups: [UInt8] = []
    /// The latest changes, which were only in the log or the ring, could not all be applied. `lost` omits them.
    package private(set) var lacksLatest = false

    /// How often a range of rows with damage at both ends is halved, in search of sound pages in between.
    private static let splitsMax = 12

    /// The damaged file stays as it is.
    package init(_ file: JobFile, _ partition: JobPartitionID) throws(JobStoreFault) {
        guard let damaged = file.damaged.map(JobFile.init(path:)) else { throw .missing }
        file.finishSettingAside(as: damaged)
        file.incoming.remove()
        defer { file.incoming.remove() }
        try JobStoreFault.catching {
            try damaged.checkLength()
            try file.incoming.prepare()
            lacksLatest = try damaged.hasLostLog || damaged.scanLog()?.isDamaged == true
            let old = try Database(damaged.path)
            let new = try Database(file.incoming.path)
            try rebuild(try JobDatabase(new, partition), from: old)

            let ring = (try? damaged.readRing()) ?? []
            do {
                try replay(ring, from: old, to: new, partition)
            } catch {
                if new.isInTransaction { try new.execute("ROLLBACK") }
                lacksLatest = true
            }
            try new.checkpoint(emptiesLog: true)
        }
        try JobStoreFault.catching { try file.replace(with: file.incoming) }
    }

    private mutating func rebuild(_ copy: JobDatabase, from old: Database) throws(DatabaseFault) {
        let new = copy.database
        try new.execute("BEGIN IMMEDIATE")
        for table in ["meta", "queues", "jobs", "bodies", "notes"] {
            try Rows(table, key: "id", from: old, to: new).copy()
        }
        for (table, key) in [("attempts", "job"), ("tags", "hash"), ("keys", "queue")] {
            try Rows(table, key: key, from: old, to: new).copy()
        }

        let isRaised = try JobSchema.isRaised(old)
        if isRaised {
            try copy.machine.raise()
            for table in ["rules", "plans", "suspension"] { try Rows(table, key: "id", from: old, to: new).copy() }
            try Rows("schedules", key: "number", from: old, to: new).copy()
        }
        if try JobSchema.hasGroups(old) {
            try JobSchema.addGroups(new)
            for table in ["groups", "chunks"] { try Rows(table, key: "id", from: old, to: new).copy() }
            let groups = try DurableTables(new)
            lostGroups = try groups?.damagedGroups() ?? []
            try groups?.empty(lostGroups)
        }
        if try JobSchema.hasSteps(old) { try Self.copySteps(from: old, to: copy.machine) }

        let states = JobState.allCases.map { "\($0)" }.joined(separator: " + ")
        let counted = try new.prepare("SELECT total(\(states)) FROM queues").first { $0.int(0) } ?? 0
        let tables = copy.machine.tables
        for id in try new.prepare("SELECT id FROM jobs").all({ JobID(rawValue: $0.uint(0)) }) {
            if (try? tables.job(id)) == nil {
                try tables.delete(id)
            } else if try tables.payload(of: id) == nil {
                try tables.markPayloadLost(of: id)
            } else {
                jobs += 1
            }
        }
        lost = max(0, counted - jobs)

        if isRaised { try Self.repairPlans(in: new, tables) }
        try new.execute(Self.repairs)
        // No Raft group has this log id, so the file can only found a new log.
        copy.log.state.log = 0
        try copy.log.save()
        try new.execute("COMMIT")
    }

    /// Applies the entries and the ring's writes that the damaged file had not applied, as far as they follow without a
    /// gap.
    private mutating func replay(_ ring: [UInt8], from old: Database, to new: Database, _ partition: JobPartitionID)
        throws
    {
        let state = try JobLogState(in: old)
        let checkpoint = try RedoCheckpoint.stored(in: old)
        try new.execute("BEGIN IMMEDIATE")
        try Rows("vote", key: "id", from: old, to: new).copy(1, 1)
        try Rows("entries", key: "number", from: old, to: new).copy(Int(clamping: state.applied.index.next.rawValue))
        let copy = try JobDatabase(new, partition)

        let count = { copy.machine.queues.rows.flatMap(\.counts).reduce(0, +) }
        let before = count()
        let found = checkpoint.map { RedoCodec.writes(in: ring, of: RedoLimits().ringBytes, after: $0) }
        let fits = try copy.stage(replaying: found?.writes ?? []) { task throws(DatabaseFault) in try run(task, copy) }
        if !fits || found?.damage != nil { lacksLatest = true }
        if let last = copy.log.unapplied.last { try run(.apply(last.index), copy) }

        try copy.log.clear()
        copy.log.state.log = 0
        try copy.saveAll()
        jobs = max(0, jobs + count() - before)
    }

    /// Tokens count changes, so a lost row shifts those of all later leases. Their workers' reports are then refused,
    /// although they were acknowledged, and a job whose step is among them must not run again.
    private mutating func run(_ task: JobTask, _ copy: JobDatabase) throws(DatabaseFault) {
        // `Array(_:)` of an empty deque writes to the shared empty array, which is a data race.
        var entries = copy.log.unapplied.map(\.self)
        if case .write(let write) = task { entries += write.entries }
        for (position, answer) in try copy.stage([task]).answers where lost > 0 || !lostGroups.isEmpty {
            guard case .settled(let outcomes) = answer, outcomes.contains(.leaseLost) else { continue }
            lacksLatest = true
            let bytes = entries.last { $0.position == position }?.content.bytes ?? []
            guard case .step(let step) = (try? JobEntry(reading: bytes.span))?.command, case .save = step.action
            else { continue }
            try copy.machine.tables.markPayloadLost(of: step.id)
        }
    }

    /// A job that has lost a step loses its payload too: it must die rather than repeat that step.
    private static func copySteps(from old: Database, to machine: JobMachine) throws(DatabaseFault) {
        // Upgrade before copying the rows, so that they keep their checksums.
        if try JobSchema.areStepsRaised(old) { try machine.raiseSteps() }
        if try JobSchema.hasStrictTurns(old) { try machine.raiseTurns() }
        let new = machine.database
        let steps = try machine.stepsForWriting()
        try Rows("steps", key: "job", from: old, to: new).copy()
        try new.execute(
            """
            DELETE FROM steps WHERE job NOT IN (SELECT id FROM jobs) OR state NOT BETWEEN 0 AND 3;
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(number), 0) FROM steps));
            """)
        for id in try steps.damagedJobs() { try machine.tables.markPayloadLost(of: id) }
    }

    /// Fills the tables of keys anew from the plans. A job whose plan is lost goes on as a plain one.
    private static func repairPlans(in new: Database, _ tables: JobTables) throws(DatabaseFault) {
        try new.execute(
            """
            DELETE FROM plans WHERE id NOT IN (SELECT id FROM jobs);
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(revision), 0) FROM schedules));
            """)
        guard let automation = try AutomationTables(new) else { return }
        let planned = try new.prepare("SELECT id FROM jobs WHERE extras & ? ORDER BY id")
        for id in try planned.bind(Int(JobRow.Extras.plan.rawValue)).all({ JobID(rawValue: $0.uint(0)) }) {
            guard var job = try tables.job(id) else { continue }
            if let plan = try? automation.plan(of: job) {
                if let limit = plan.limit { try automation.keys.add(job, limit) }
                continue
            }
            try automation.deletePlan(of: id)
            job.extras.subtract([.plan, .limit])
            if job.state == .held {
                job.state = .ready
                job.rank = JobRank.ready(job.head.priority, at: job.rank)
            }
            try tables.update(job)
        }
        try automation.keys.reset(in: new)
    }

    private static var repairs: String {
        let counts = JobState.allCases.map {
            "\($0) = (SELECT count(*) FROM jobs WHERE queue = queues.id AND state = \($0.rawValue))"
        }
        return """
            INSERT OR IGNORE INTO queues (id, name) SELECT DISTINCT queue, 'salvaged-' || queue FROM jobs;
            UPDATE queues SET \(counts.joined(separator: ", ")), settled_bytes = (
                SELECT total(size) FROM jobs WHERE queue = queues.id
                AND state IN (\(JobState.completed.rawValue), \(JobState.cancelled.rawValue)));
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(token), 0) FROM jobs)),
                last_job = max(last_job, (SELECT ifnull(max(id), 0) FROM jobs));
            DELETE FROM bodies WHERE id NOT IN (SELECT id FROM jobs);
            DELETE FROM notes WHERE id NOT IN (SELECT id FROM jobs);
            DELETE FROM attempts WHERE job NOT IN (SELECT id FROM jobs);
            DELETE FROM tags WHERE job NOT IN (SELECT id FROM jobs);
            DELETE FROM keys WHERE until IS NULL AND job NOT IN (SELECT id FROM jobs);
            """
    }

    /// The rows of a table whose first column is `key`.
    private struct Rows {
        private let upward: Statement
        private let downward: Statement
        private let insert: Statement

        init(_ table: String, key: String, from old: Database, to new: Database) throws(DatabaseFault) {
            let select = "SELECT * FROM \(table) WHERE \(key) BETWEEN ? AND ? ORDER BY \(key)"
            upward = try old.prepare(select)
            downward = try old.prepare(select + " DESC")
            let placeholders = Array(repeating: "?", count: upward.columnCount).joined(separator: ", ")
            insert = try new.prepare("INSERT OR REPLACE INTO \(table) VALUES (\(placeholders))")
        }

        /// Reads from both ends up to the damage, then does the same with each half of what is left.
        func copy(_ low: Int = .min, _ high: Int = .max, splits: Int = splitsMax) throws(DatabaseFault) {
            var left = low
            var right = high
            guard try !scan(upward.bind(low).bind(high), reached: &left),
                try !scan(downward.bind(low).bind(high), reached: &right), left < right, splits > 0
            else { return }
            let middle = left >> 1 + right >> 1
            try copy(left, middle, splits: splits - 1)
            try copy(middle + 1, right, splits: splits - 1)
        }

        /// Returns false if the scan ran into damage.
        private func scan(_ select: Statement, reached key: inout Int) throws(DatabaseFault) -> Bool {
            var failure: DatabaseFault?
            let rows: [Void]? = try? select.prefix { row in
                key = row.int(0)
                do throws(DatabaseFault) {
                    try insert.bind(row: row).run()
                } catch {
                    // A row that breaks a constraint is damaged, and left out.
                    if error.kind != .other { failure = error }
                }
                return failure == nil ? () : nil
            }
            if let failure { throw failure }
            return rows != nil
        }
    }
}
