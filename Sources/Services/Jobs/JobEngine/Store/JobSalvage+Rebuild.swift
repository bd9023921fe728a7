import Cluster
import Reactor

// Copies the tables, leaves out the rows that cannot be decoded, and makes the rest agree.
extension JobSalvage {
    /// The new file gets the old one's rules, because its unapplied entries may still be replayed.
    mutating func rebuild(_ new: Database, from old: Database) throws {
        let machineVersion = try JobSchema.evidentMachineVersion(of: old)
        try JobFileUpgrade.open(new, partition, newMachineVersion: min(machineVersion, .families))
        let copy = try JobDatabase(new, partition)
        try new.execute("BEGIN IMMEDIATE")
        try copy.machine.upgradeMachine(to: machineVersion)
        try copyTables(from: old, to: copy.machine)
        // Text in the place of a number would be read as 0, and compare as something else.
        try new.execute("DELETE FROM jobs WHERE typeof(state) != 'integer' OR id < 0")
        try addRescueQueues(to: new)
        try new.execute("DELETE FROM rules WHERE id NOT IN (SELECT id FROM queues)")
        if try Self.number("changes()", in: new) > 0 { partialTables.insert("rules") }
        let isRulesTablePartial = partialTables.contains("rules")
        let isOverridesTablePartial = partialTables.contains("overrides")
        let unreadable = try UnreadableRows(in: new)
        partialTables.formUnion(unreadable.tables)
        let copied = try Self.number("count(*) FROM jobs", in: new)
        try remove(unreadable, from: copy.machine)
        if try copy.machine.families.repair(copy.machine.tables) { partialTables.insert("families") }
        try pauseQueues(isRulesTablePartial ? nil : unreadable.rules, in: new)
        try pauseQueues(withoutOverrides: isOverridesTablePartial ? nil : unreadable.overrides.map(\.queue), in: new)
        try copy.machine.sequences?.repair(copy.machine.tables, copy.machine.automation)
        try Self.repairPlans(without: unreadable.plans, in: new, copy.machine.tables)

        let states = JobState.allCases.map { "\($0)" }.joined(separator: " + ")
        let counted = max(copied, try Self.number("min(total(\(states)), 1e12) FROM queues", in: new))
        let orphans = try new.prepare("SELECT id FROM bodies WHERE id NOT IN (SELECT id FROM jobs)")
        goneJobs = Set(try orphans.all { JobID(rawValue: $0.uint(0)) } + unreadable.jobs).sorted()
        try new.execute(Self.repairs)
        for table in ["edits", "forgotten"] where machineVersion >= .gates {
            try new.execute("DELETE FROM \(table) WHERE job NOT IN (SELECT id FROM jobs)")
        }
        if machineVersion >= .overrides { try Self.repairLogs(of: copy.machine) }
        if !partialTables.isDisjoint(with: ["keys", "jobs"]) { try Self.spareJobsWithoutKeys(in: copy.machine) }
        try repairSteps(of: copy.machine)
        damage = try JobDamage(in: new)
        try damage.remove(from: new)
        jobs = try Self.number("count(*) FROM bodies WHERE NOT (\(JobTables.isLost))", in: new)
        lost = counted - jobs
        goneCount = try counted - Self.number("count(*) FROM jobs", in: new)

        // No Raft group has this log id, so the file can only found a new log.
        copy.log.state.logID = 0
        try copy.log.save()
        try new.execute("COMMIT")
    }

    private static func number(_ select: String, in database: Database) throws(DatabaseError) -> Int {
        try database.prepare("SELECT " + select).first { $0.int(0) } ?? 0
    }

    private mutating func copyTables(from old: Database, to machine: JobMachine) throws(DatabaseError) {
        let introduced: [(MachineVersion, [String])] = [
            (.automation, ["rules", "plans", "suspension", "schedules"]), (.durableDatabases, ["groups", "chunks"]),
            (.steps, ["steps"]), (.families, ["families"]), (.gates, ["holds", "edits", "forgotten"]),
            (.overrides, ["overrides", "logs"]),
        ]
        let version = try JobSchema.evidentVersion(of: old)
        let tables =
            ["meta", "queues", "jobs", "bodies", "notes", "attempts", "tags", "keys"]
            + introduced.filter { $0.0.rawValue <= version }.flatMap(\.1)

        let keys = [
            "attempts": "job", "tags": "hash", "keys": "queue", "steps": "job", "holds": "job", "forgotten": "job",
            "overrides": "queue",
        ]
        for table in tables
        where try !SalvagedRows.copy(table, key: keys[table] ?? "rowid", from: old, to: machine.database) {
            partialTables.insert(table)
        }
    }

    /// Workers find a queue by the hash of its name, so a new name must lead to this partition.
    private mutating func addRescueQueues(to new: Database) throws(DatabaseError) {
        try new.execute("DELETE FROM queues WHERE id NOT BETWEEN 0 AND \(Int32.max)")
        let taken = Set(try new.prepare("SELECT name FROM queues").all { $0.text(0) })
        let select = try new.prepare(
            """
            SELECT DISTINCT queue FROM jobs WHERE typeof(queue) = 'integer' AND queue BETWEEN 0 AND \(Int32.max)
                AND queue NOT IN (SELECT id FROM queues) ORDER BY queue
            """)
        var number = 0
        for id in try select.all({ $0.int(0) }) {
            var name: String
            repeat {
                number += 1
                name = "salvaged-\(number)"
            } while taken.contains(name) || JobPartitionID(of: name, count: partitionCount) != partition
            try new.prepare("INSERT INTO queues (id, name) VALUES (?, ?)").bind(id).bind(name).run()
            rescueQueues.append(name)
        }
    }

    private func remove(_ rows: UnreadableRows, from machine: JobMachine) throws(DatabaseError) {
        let new = machine.database
        try new.execute("DELETE FROM meta WHERE id != 1")
        if rows.hasMeta { try new.execute("UPDATE meta SET entry = 1, time = 0, last_job = 0") }
        for queue in rows.queues {
            let reset = """
                INSERT OR REPLACE INTO queues (id, name, paused, keep_count, keep_age, keep_bytes)
                SELECT id, name, paused, iif(keep_count | keep_bytes >= 0, keep_count, NULL), keep_age,
                    iif(keep_count | keep_bytes >= 0, keep_bytes, NULL) FROM queues WHERE id = ?
                """
            try new.prepare(reset).bind(queue.rawValue).run()
        }
        for id in rows.jobs { try machine.tables.delete(id) }
        for queue in rows.rules { try new.prepare("DELETE FROM rules WHERE id = ?").bind(queue.rawValue).run() }
        for number in rows.schedules { try machine.automation.schedules.delete(number) }
        for (queue, key) in rows.answers {
            let delete = "DELETE FROM keys WHERE CAST(queue AS INTEGER) = ? AND CAST(key AS BLOB) = ? AND kind != 0"
            try new.prepare(delete).bind(queue.rawValue).bind(key).run()
        }
        for (queue, key) in rows.overrides {
            let delete = "DELETE FROM overrides WHERE CAST(queue AS INTEGER) = ? AND CAST(key AS BLOB) = ?"
            try new.prepare(delete).bind(queue.rawValue).bind(key).run()
        }
    }

    /// A queue without its rules would ignore its limits and its order.
    ///
    /// - Parameter lost: the queues whose rules were left out, or nil if they may be any that have none now.
    private mutating func pauseQueues(_ lost: [QueueID]?, in new: Database) throws(DatabaseError) {
        let select = try new.prepare("SELECT id, name FROM queues WHERE id NOT IN (SELECT id FROM rules) ORDER BY id")
        for (id, name) in try select.all({ ($0.int(0), $0.text(1)) })
        where lost?.contains(QueueID(rawValue: id)) ?? true {
            try pause(id, name, in: new)
        }
    }

    /// A key without its override would run although it was paused, or beyond its numbers.
    ///
    /// - Parameter lost: the queues of the rows that were left out, or nil if they may be any that use keys.
    private mutating func pauseQueues(withoutOverrides lost: [QueueID]?, in new: Database) throws(DatabaseError) {
        guard lost?.isEmpty != true else { return }
        let select = try new.prepare(
            """
            SELECT id, name, id IN (SELECT queue FROM overrides UNION SELECT queue FROM jobs JOIN plans USING (id))
            FROM queues ORDER BY id
            """)
        let queues = try select.all { (id: $0.int(0), name: $0.text(1), usesKeys: $0.int(2) == 1) }
        // The damage may be in the row's own number of its queue.
        let known = lost.flatMap { lost in Set(lost.map(\.rawValue)).isSubset(of: queues.map(\.id)) ? lost : nil }
        for queue in queues where known?.contains(QueueID(rawValue: queue.id)) ?? queue.usesKeys {
            try pause(queue.id, queue.name, in: new)
        }
    }

    private mutating func pause(_ id: Int, _ name: String, in new: Database) throws(DatabaseError) {
        try new.prepare("UPDATE queues SET paused = 1 WHERE id = ?").bind(id).run()
        if !pausedQueues.contains(name) { pausedQueues.append(name) }
    }

    /// Call it after the queues' bytes have been counted anew.
    private static func repairLogs(of machine: JobMachine) throws(DatabaseError) {
        let logged = "FROM jobs WHERE extras & \(JobRow.Extras.logged.rawValue)"
        try machine.database.execute("DELETE FROM logs WHERE job NOT IN (SELECT id \(logged))")
        let add = try machine.database.prepare("UPDATE queues SET settled_bytes = settled_bytes + ? WHERE id = ?")
        for id in try machine.database.prepare("SELECT id \(logged)").all({ JobID(rawValue: $0.uint(0)) }) {
            guard let job = try machine.tables.job(id), case let bytes = try machine.retainedLogBytes(of: job),
                bytes <= 2 * JobLimits.logBytesMax
            else { continue }
            try add.bind(bytes).bind(job.queue.rawValue).run()
        }
    }

    /// A job whose debounce key is lost would look superseded, and be cancelled.
    private static func spareJobsWithoutKeys(in machine: JobMachine) throws(DatabaseError) {
        guard machine.machineVersion >= .fairTurns else { return }
        let select = try machine.database.prepare("SELECT id FROM jobs WHERE extras & ? ORDER BY id")
        for id in try select.bind(Int(JobRow.Extras.key.rawValue)).all({ JobID(rawValue: $0.uint(0)) }) {
            guard var job = try machine.tables.job(id), let key = job.head.unique, key.isDebounce,
                try machine.keys.holder(of: key, type: job.type, in: job.queue, at: .zero) == nil
            else { continue }
            job.extras.remove(.key)
            try machine.tables.update(job)
        }
    }

    /// A job that has lost a step loses its payload too: it must die rather than repeat that step.
    private mutating func repairSteps(of machine: JobMachine) throws(DatabaseError) {
        let steps = machine.steps
        try machine.database.execute(
            """
            DELETE FROM steps WHERE job NOT IN (SELECT id FROM jobs) OR state NOT BETWEEN 0 AND 3
                OR number NOT BETWEEN 0 AND \(StoredNumber.counts.upperBound / 2);
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(number), 0) FROM steps));
            """)
        // `JobDamage` judges only steps that have checksums.
        guard !steps.areRowsSummed else { return }
        for id in try steps.damagedJobs() {
            try machine.tables.markPayloadLost(of: id)
            partialTables.insert("steps")
        }
    }

    /// Fills the tables of keys anew from the plans. A job whose plan is lost goes on as a plain one.
    private static func repairPlans(without lost: [JobID], in new: Database, _ tables: JobTables) throws(DatabaseError)
    {
        try new.execute(
            """
            DELETE FROM plans WHERE id NOT IN (SELECT id FROM jobs);
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(CAST(revision AS INTEGER)), 0) FROM schedules));
            """)
        let automation = try AutomationTables(new)
        for id in lost {
            guard var job = try tables.job(id) else { continue }
            try automation.deletePlan(of: id)
            job.extras.subtract([.plan, .limit])
            if job.state == .held, !job.extras.contains(.behind) {
                job.state = .ready
                job.rank = JobRank.ready(job.head.priority, at: WallTime(milliseconds: job.rank))
            }
            try tables.update(job)
        }

        let limited = try new.prepare("SELECT id FROM jobs WHERE extras & ? ORDER BY id")
        for id in try limited.bind(Int(JobRow.Extras.limit.rawValue)).all({ JobID(rawValue: $0.uint(0)) }) {
            guard let job = try tables.job(id), let limit = try automation.plan(of: job)?.limit else { continue }
            try automation.keys.add(job, limit, at: job.startedAt)
        }
        try automation.keys.reset(in: new)
    }

    private static var repairs: String {
        let counts = JobState.allCases.map {
            "\($0) = \(QueueTable.countOfJobs(in: $0))"
        }
        return """
            UPDATE queues SET \(counts.joined(separator: ", ")), settled_bytes = (
                SELECT total(size) FROM jobs WHERE queue = queues.id
                AND state IN (\(JobState.completed.rawValue), \(JobState.cancelled.rawValue)));
            UPDATE meta SET entry = max(entry, (SELECT ifnull(max(CAST(token AS INTEGER)), 0) FROM jobs)),
                last_job = max(last_job, (SELECT ifnull(max(id), 0) FROM jobs));
            DELETE FROM bodies WHERE id NOT IN (SELECT id FROM jobs);
            DELETE FROM notes WHERE id NOT IN (SELECT id FROM jobs);
            DELETE FROM attempts WHERE job NOT IN (SELECT id FROM jobs);
            DELETE FROM tags WHERE job NOT IN (SELECT id FROM jobs);
            DELETE FROM keys WHERE until IS NULL AND job NOT IN (SELECT id FROM jobs);
            """
    }
}
