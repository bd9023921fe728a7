import Cluster
import Reactor

/// The order of each sequence's jobs. A job has a row from its enqueue until it ends, or for longer if it blocks.
///
/// Only the first row of a sequence has a `since`, and only while it holds others up or is dead. So the index of those
/// has one entry for each waiting sequence, however many jobs wait. In an implicit sequence, each job that is behind
/// has instead the time at which it is due.
final class SequenceTable {
    typealias Key = KeyTable.Key

    /// Why a sequence waits, most urgent first.
    enum Cause: Int, CaseIterable {
        case dead, unfinished
        /// Its first job has a delay or is in a wait between steps, as the application has asked. Since version 13, it
        /// may also wait for its limit key, which has an alert of its own.
        case scheduled
        /// The row is of an implicit sequence.
        case implicit

        init(_ state: JobState) { self = state == .dead ? .dead : state == .scheduled ? .scheduled : .unfinished }
    }

    /// Sequences whose first or second job may have changed in this entry.
    var touched = TouchedKeys()

    let database: Database
    let holds: HoldTable?
    let waitingCounts: WaitingCounts?
    private let insert: Statement
    private let replace: Statement
    private let delete: Statement
    private let selectPlace: Statement
    private let selectIsBehind: Statement
    private let selectLastPlace: Statement
    private let selectJobs: Statement
    private let countJobs: Statement
    private let updateWait: Statement
    private let updateCause: Statement
    private let shiftWait: Statement
    private let selectOldest: Statement
    private let countBlocked: Statement
    private let countWaiting: Statement

    /// The place of a job that its implicit sequence has let in. No id is as low.
    private static let admittedPlace: UInt64 = 1

    /// Nil if the tables are older than version 11.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .safeDefaults else { return nil }
        self.database = database
        holds = try HoldTable(database)
        waitingCounts = try WaitingCounts(database)
        let ofKey = "FROM sequences INDEXED BY sequences_by_place WHERE queue = ? AND key = ?"
        let waiting = "FROM sequences INDEXED BY sequences_by_wait WHERE queue = ? AND since IS NOT NULL"
        insert = try database.prepare("INSERT INTO sequences VALUES (?, ?, ?, ?, 0, NULL)")
        replace = try database.prepare(
            "INSERT OR REPLACE INTO sequences VALUES (?, ?, ?, ?, \(Cause.implicit.rawValue), ?)")
        delete = try database.prepare("DELETE FROM sequences WHERE job = ?")
        selectPlace = try database.prepare("SELECT place FROM sequences WHERE job = ?")
        selectIsBehind = try database.prepare(
            "SELECT since IS NOT NULL FROM sequences WHERE job = ? AND cause = \(Cause.implicit.rawValue)")
        selectLastPlace = try database.prepare("SELECT place, job \(ofKey) ORDER BY place DESC, job DESC LIMIT 1")
        selectJobs = try database.prepare("SELECT place, job \(ofKey) AND place > ? ORDER BY place, job LIMIT ?")
        countJobs = try database.prepare("SELECT count(*) \(ofKey)")
        updateWait = try database.prepare(
            """
            UPDATE sequences SET cause = ?1, since = ?2
            WHERE job = ?3 AND (cause != ?1 OR coalesce(since > ?2, since IS NOT ?2))
            """)
        updateCause = try database.prepare(
            "UPDATE sequences SET cause = ?, since = max(since, ?) WHERE job = ? AND since IS NOT NULL")
        shiftWait = try database.prepare(
            "UPDATE sequences SET cause = ?, since = max(since, min(since + ?, ?)) WHERE job = ? AND since IS NOT NULL")
        selectOldest = try database.prepare("SELECT since, job \(waiting) AND cause = ? ORDER BY since, job LIMIT ?")
        countBlocked = try database.prepare("SELECT count(*) FROM (SELECT 1 \(waiting) AND cause = 0 LIMIT ?)")
        countWaiting = try database.prepare(
            """
            SELECT count(*) + (SELECT count(*) \(waiting) AND cause = \(Cause.implicit.rawValue))
            FROM (SELECT queue, key, place \(waiting) AND cause < \(Cause.implicit.rawValue)) AS first
            CROSS JOIN sequences AS later INDEXED BY sequences_by_place
            WHERE later.queue = first.queue AND later.key = first.key AND later.place > first.place
            """)
    }

    // MARK: Changes

    func append(_ id: JobID, to key: Key) throws(DatabaseError) {
        let last = try selectLastPlace.bind(key).first { $0.uint(0) } ?? 0
        guard last < StoredNumber.counts.upperBound else { throw StoredNumber.impossible(in: "the table sequences") }
        try insert.bind(id.rawValue).bind(key).bind(last + 1).run()
        if last > 0 { try waitingCounts?.add(1, to: key) }
        touched.add(key)
    }

    /// Writes the row of a job in an implicit sequence, which follows from the job's own.
    func place(implicit job: JobRow, in key: Key) throws(DatabaseError) {
        let isBehind = job.extras.contains(.behind)
        if let waitingCounts, try self.isBehind(implicit: job.id) ?? false != isBehind {
            try waitingCounts.addToTotal(isBehind ? 1 : -1, in: key.queue)
        }
        replace.bind(job.id.rawValue).bind(key).bind(isBehind ? job.id.rawValue : Self.admittedPlace)
        try replace.bind(isBehind ? job.stateAt : nil).run()
    }

    /// Call it after a rewind has changed the ranks of jobs.
    func renewImplicitWaits() throws(DatabaseError) {
        try database.execute(
            """
            UPDATE sequences SET since = (SELECT rank FROM jobs WHERE id = job)
            WHERE cause = \(Cause.implicit.rawValue) AND since IS NOT NULL
            """)
    }

    func remove(_ id: JobID, from key: Key) throws(DatabaseError) {
        if let waitingCounts {
            if let isBehind = try isBehind(implicit: id) {
                if isBehind { try waitingCounts.addToTotal(-1, in: key.queue) }
            } else if try waitingCounts.count(of: key) > 0 {
                try waitingCounts.add(-1, to: key)
            }
        }
        try delete.bind(id.rawValue).run()
        touched.add(key)
    }

    /// A wait that goes on for the same cause keeps its beginning.
    ///
    /// - Parameter second: the job behind `first`, if there is one.
    func noteWait(behind first: JobRow, of second: JobRow?, at time: WallTime) throws(DatabaseError) {
        let cause = isHeldByKey(first, in: first.state) ? .scheduled : Cause(first.state)
        let since = first.state == .dead ? first.stateAt : second.map { max($0.stateAt, time) }
        try updateWait.bind(cause.rawValue).bind(since).bind(first.id.rawValue).run()
    }

    /// Always false before version 13.
    func isHeldByKey(_ first: JobRow, in state: JobState) -> Bool {
        state == .held && first.extras.contains(.limit) && waitingCounts != nil
    }

    /// Changes the cause, and leaves the `excused` time out of the wait so far. A job with a key is held before each
    /// attempt, so a wait that began anew then would never show a first job that keeps failing.
    func noteCause(_ cause: Cause, of first: JobID, excused: Interval, at time: WallTime) throws(DatabaseError) {
        try shiftWait.bind(cause.rawValue).bind(excused).bind(time).bind(first.rawValue).run()
    }

    func noteCause(_ cause: Cause, of first: JobID, at time: WallTime) throws(DatabaseError) {
        try updateCause.bind(cause.rawValue).bind(time).bind(first.rawValue).run()
    }

    // MARK: Reading

    func place(of id: JobID) throws(DatabaseError) -> UInt64 {
        guard let place = try selectPlace.bind(id.rawValue).first({ $0.uint(0) }) else { throw JobTables.damaged(id) }
        return place
    }

    /// In order. The rank of each position is the job's place.
    func jobs(_ max: Int, of key: Key, after place: UInt64 = 0) throws(DatabaseError) -> [JobPosition] {
        try selectJobs.bind(key).bind(place).bind(max).all { JobPosition($0) }
    }

    func lastJob(of key: Key) throws(DatabaseError) -> JobID? {
        try selectLastPlace.bind(key).first { JobID(rawValue: $0.uint(1)) }
    }

    /// Nil unless the job has a row in an implicit sequence.
    private func isBehind(implicit id: JobID) throws(DatabaseError) -> Bool? {
        try selectIsBehind.bind(id.rawValue).first { $0.int(0) == 1 }
    }

    /// The jobs behind the first one of a caller's sequence.
    func waitingCount(of key: Key) throws(DatabaseError) -> Int {
        if let waitingCounts { return try waitingCounts.count(of: key) }
        return try countJobs.bind(key).first { $0.int(0) - 1 } ?? 0
    }

    /// The first jobs of the sequences that have waited longest. The rank of each position is since when.
    func oldest(_ max: Int, in queue: QueueID, for cause: Cause) throws(DatabaseError) -> [JobPosition] {
        try selectOldest.bind(queue.rawValue).bind(cause.rawValue).bind(max).all { JobPosition($0) }
    }

    func blockedCount(in queue: QueueID, max: Int) throws(DatabaseError) -> Int {
        try countBlocked.bind(queue.rawValue).bind(max).first { $0.int(0) } ?? 0
    }

    /// The jobs that wait behind another, in implicit sequences too.
    func waitingCount(in queue: QueueID) throws(DatabaseError) -> Int {
        if let waitingCounts { return try waitingCounts.total(in: queue) }
        return try countWaiting.bind(queue.rawValue).bind(queue.rawValue).first { $0.int(0) } ?? 0
    }

    /// Writes the rows of a range of jobs, for the comparison of copies.
    func writeRows(from first: UInt64, through last: UInt64, to writer: inout WireWriter) throws(DatabaseError) {
        let select = try database.prepare("SELECT job, place FROM sequences WHERE job BETWEEN ? AND ? ORDER BY job")
        _ = try select.bind(first).bind(last).all { row in
            for column: Int32 in 0...1 { writer.append(row.uint(column)) }
        }
    }
}

extension JobRow {
    var sequenceKey: SequenceTable.Key? {
        (extras.contains(.gated) ? implicitSequenceName : head.sequence?.key).map {
            SequenceTable.Key(queue: queue, name: $0)
        }
    }
}
