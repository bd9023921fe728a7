import Reactor

/// The places of the steps that edits have made one job forget. A step that is saved again gets its old place back,
/// because a rerun takes the order of the steps for that of the handler's code.
struct ForgottenSteps {
    private let database: Database
    private let job: JobID

    init(_ database: Database, of job: JobID) {
        self.database = database
        self.job = job
    }

    func add(_ row: StepRow) throws(DatabaseError) {
        let insert = try database.prepare("INSERT OR REPLACE INTO forgotten VALUES (?, ?, ?, ?)")
        try insert.bind(job.rawValue).bind(row.step.name).bind(row.number).bind(row.step.at).run()
    }

    /// The step as it was, without its result.
    func row(_ name: String) throws(DatabaseError) -> StepRow? {
        let select = try database.prepare("SELECT number, at FROM forgotten WHERE job = ? AND name = ?")
        return try select.bind(job.rawValue).bind(name).first { row -> StepRow? in
            guard row.hasCount(0), row.hasTime(1) else { return nil }
            return StepRow(job: job, number: row.uint(0), step: JobStep(name: name, state: .done, at: row.time(1)))
        } ?? nil
    }

    func delete(_ name: String) throws(DatabaseError) {
        try database.prepare("DELETE FROM forgotten WHERE job = ? AND name = ?").bind(job.rawValue).bind(name).run()
    }

    func delete(from number: UInt64) throws(DatabaseError) {
        let delete = try database.prepare("DELETE FROM forgotten WHERE job = ? AND number >= ?")
        try delete.bind(job.rawValue).bind(number).run()
    }
}
