import Reactor

/// The steps of jobs: the table of version 5, which a file gets with its first step.
final class StepTable {
    private let database: Database
    private let upsert: Statement
    private let selectOne: Statement
    private let selectAll: Statement
    private let measure: Statement
    private let elapse: Statement
    private let deleteAll: Statement

    private static let isWaiting = "steps.state = \(JobStep.State.waiting.rawValue)"

    /// Nil: the file is of an earlier version.
    init?(_ database: Database) throws(DatabaseFault) {
        guard try JobSchema.hasSteps(database) else { return nil }
        self.database = database
        upsert = try database.prepare(
            """
            INSERT INTO steps VALUES (?, ?, ?, ?, ?, ?, ?, ?)
            ON CONFLICT DO UPDATE SET state = excluded.state, at = excluded.at, result = excluded.result
            """)
        let select = "SELECT name, state, at, until, result FROM steps WHERE job = ?"
        selectOne = try database.prepare("\(select) AND is_wait = ? AND name = ?")
        selectAll = try database.prepare("\(select) ORDER BY number")
        measure = try database.prepare(
            "SELECT count(*), total(length(CAST(name AS BLOB))) + total(length(result)) FROM steps WHERE job = ?")
        elapse = try database.prepare(
            "UPDATE steps SET state = \(JobStep.State.elapsed.rawValue), at = ? WHERE job = ? AND \(Self.isWaiting)")
        deleteAll = try database.prepare("DELETE FROM steps WHERE job = ?")
    }

    func step(_ name: String, isWait: Bool, of id: JobID) throws(DatabaseFault) -> JobStep? {
        try read(selectOne.bind(id.rawValue).bind(isWait ? 1 : 0).bind(name), of: id).first
    }

    /// In the order of their creation.
    func all(of id: JobID) throws(DatabaseFault) -> [JobStep] { try read(selectAll.bind(id.rawValue), of: id) }

    /// `bytes`: the sum of `JobStep.size`.
    func totals(of id: JobID) throws(DatabaseFault) -> (count: Int, bytes: Int) {
        try measure.bind(id.rawValue).first { ($0.int(0), $0.int(1)) } ?? (0, 0)
    }

    /// A step that exists keeps its number and its deadline.
    func save(_ step: JobStep, of id: JobID, number: UInt64) throws(DatabaseFault) {
        try upsert.bind(id.rawValue).bind(step.state == .done ? 0 : 1).bind(step.name).bind(number)
            .bind(Int(step.state.rawValue)).bind(step.at).bind(step.until).bind(step.result).run()
    }

    func elapseWaits(of id: JobID, at time: UInt64) throws(DatabaseFault) {
        try elapse.bind(time).bind(id.rawValue).run()
    }

    func delete(of id: JobID) throws(DatabaseFault) { try deleteAll.bind(id.rawValue).run() }

    /// Moves back the open waits that began in the wrong time. Returns the jobs that are parked on them, with their new
    /// deadlines, so call it before those jobs' ranks change.
    func rewind(_ rewind: JobRewind, by lead: UInt64) throws(DatabaseFault) -> [JobPosition] {
        let (deadline, isMoved) = ("max(until - ?1, ?2)", "\(Self.isWaiting) AND at >= ?3")
        let select = try database.prepare(
            "SELECT \(deadline), job FROM steps JOIN jobs ON id = job WHERE \(isMoved) AND rank = until ORDER BY job")
        let update = try database.prepare("UPDATE steps SET until = \(deadline), at = min(at, ?2) WHERE \(isMoved)")
        let parked = try select.bind(lead).bind(rewind.time).bind(rewind.relativeSince).all { JobPosition($0) }
        try update.bind(lead).bind(rewind.time).bind(rewind.relativeSince).run()
        return parked
    }

    private func read(_ select: Statement, of id: JobID) throws(DatabaseFault) -> [JobStep] {
        let rows = try select.all { row -> JobStep? in
            guard let state = JobStep.State(rawValue: UInt8(clamping: row.int(1))) else { return nil }
            return JobStep(
                name: row.text(0), state: state, at: row.uint(2), until: row.isNull(3) ? nil : row.uint(3),
                result: row.isNull(4) ? nil : row.blob(4))
        }
        guard !rows.contains(nil) else { throw JobTables.damaged(id) }
        return rows.compactMap(\.self)
    }
}
