import Reactor

/// The one definition of a sound job file. Snapshots, backups, restores and salvages all check here, so that damage
/// does not spread from one disk to others.
///
/// A file is sound if SQLite finds its pages and indexes intact, all its rows can be decoded and agree, and all its
/// checksums hold. This value lists the contents that fail the last test; the other two need a `JobSalvage`.
package struct JobDamage: Sendable, CustomStringConvertible {
    /// Unfinished jobs whose payloads are damaged or missing. A payload that is marked as lost is sound.
    package private(set) var payloads: [JobID] = []
    /// Other unfinished jobs, one of whose steps is damaged or missing.
    package private(set) var steps: [JobID] = []
    /// Finished jobs with either kind of damage.
    package private(set) var finished: [JobID] = []
    /// The numbers of durable databases.
    package private(set) var databases: [UInt8] = []

    private static let namedJobsMax = 10

    package init() {}

    /// Reads the whole file, and throws if a page, an index or a row is unreadable. Blocking.
    init(in database: Database) throws(DatabaseError) {
        try database.verify()
        if let table = try UnreadableRows(in: database).tables.first {
            throw DatabaseError(.corrupt, "a row of the table \(table) can't be read")
        }
        guard try QueueTable.countsAgree(in: database),
            try KeyTable.isSound(in: database)
        else {
            throw DatabaseError(.corrupt, "the counts of queues or the limits of keys disagree with the jobs")
        }
        guard try FamilyTable(database).isSound(), try SparedChildren(database)?.isSound() != false else {
            throw DatabaseError(.corrupt, "the counts of children disagree with the jobs")
        }
        guard try SequenceTable(database)?.isSound() != false else {
            throw DatabaseError(.corrupt, "the order of sequences disagrees with the jobs")
        }

        let tables = try JobTables(database)
        let withoutPayload = Set(try tables.damagedPayloads(in: database))
        let stepTable = try StepTable(database)
        let withoutStep = stepTable.areRowsSummed ? try stepTable.damagedJobs() : []
        for id in withoutPayload.union(withoutStep).sorted() {
            if try tables.job(id)?.state.isSettled == true {
                finished.append(id)
            } else if withoutPayload.contains(id) {
                payloads.append(id)
            } else {
                steps.append(id)
            }
        }
        databases = try DurableTables(database).damagedDatabases()
    }

    package var isEmpty: Bool { !isSerious && finished.isEmpty }

    /// Whether more than finished jobs are damaged.
    package var isSerious: Bool { !payloads.isEmpty || !steps.isEmpty || !databases.isEmpty }

    package var description: String {
        var parts = databases.sorted().map { "database \($0)" }
        for (part, ids) in [("the payload of", payloads), ("a step of", steps), ("data of finished", finished)] {
            parts += ids.prefix(Self.namedJobsMax).map { "\(part) job \($0)" }
            if ids.count > Self.namedJobsMax { parts.append("\(ids.count - Self.namedJobsMax) more such jobs") }
        }
        return parts.joined(separator: ", ")
    }

    package mutating func add(_ other: JobDamage) {
        payloads += other.payloads
        steps += other.steps
        finished += other.finished
        databases += other.databases
    }

    /// Marks the jobs' payloads as lost and empties the databases, within the caller's transaction.
    func remove(from database: Database) throws(DatabaseError) {
        let tables = try JobTables(database)
        for id in payloads + steps + finished { try tables.markPayloadLost(of: id) }
        try DurableTables(database).empty(databases)
    }
}

/// The rows of a job file that its machine would refuse to read. Each table's own decoder judges.
struct UnreadableRows {
    private(set) var hasMeta = false
    private(set) var queues: [QueueID] = []
    private(set) var jobs: [JobID] = []
    private(set) var answers: [(queue: QueueID, key: [UInt8])] = []
    private(set) var rules: [QueueID] = []
    private(set) var schedules: [UInt64] = []
    private(set) var plans: [JobID] = []
    private(set) var overrides: [(queue: QueueID, key: [UInt8])] = []

    init(in database: Database) throws(DatabaseError) {
        hasMeta = try JobMachine.LastEntry(in: database) == nil
        queues = try QueueTable.unreadable(in: database)
        jobs = try JobTables.unreadable(in: database)
        answers = try JobKeys.unreadableAnswers(in: database)
        rules = try RuleTable.unreadable(in: database)
        schedules = try ScheduleTable.unreadable(in: database)
        plans = try AutomationTables.unreadablePlans(in: database)
        overrides = try OverrideTable.unreadable(in: database)
    }

    /// The names of the tables that have such rows.
    var tables: [String] {
        let counts = [
            ("meta", hasMeta ? 1 : 0), ("queues", queues.count), ("jobs", jobs.count), ("rules", rules.count),
            ("schedules", schedules.count), ("plans", plans.count), ("keys", answers.count),
            ("overrides", overrides.count),
        ]
        return counts.filter { $0.1 > 0 }.map(\.0)
    }
}
