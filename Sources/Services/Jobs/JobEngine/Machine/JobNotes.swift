import Cluster
import Reactor

/// Optional job data: progress, a result, failed attempts and tags.
final class JobNotes {
    private let selectNotes: Statement
    private let setProgress: Statement
    private let setResult: Statement
    private let deleteNotes: Statement
    private let selectAttempts: Statement
    private let selectLastFailure: Statement
    private let insertAttempt: Statement
    private let setError: Statement
    private let deleteAttempt: Statement
    private let deleteIdleRelease: Statement
    private let selectReason: Statement
    private let trimAttempts: Statement
    private let deleteAttempts: Statement
    private let insertTag: Statement
    private let deleteTag: Statement
    private let selectTagged: Statement

    init(_ database: Database) throws(DatabaseError) {
        selectNotes = try database.prepare("SELECT progress, result FROM notes WHERE id = ?")
        setProgress = try database.prepare(
            "INSERT INTO notes (id, progress) VALUES (?, ?) ON CONFLICT DO UPDATE SET progress = excluded.progress")
        setResult = try database.prepare(
            "INSERT INTO notes (id, result) VALUES (?, ?) ON CONFLICT DO UPDATE SET result = excluded.result")
        deleteNotes = try database.prepare("DELETE FROM notes WHERE id = ?")
        selectAttempts = try database.prepare(
            "SELECT number, worker, started, ended, ending, error FROM attempts WHERE job = ? ORDER BY token")
        selectLastFailure = try database.prepare(
            """
            SELECT number, worker, started, ended, ending, error FROM attempts
            WHERE job = ? AND (ending = 2 OR ending = 3) ORDER BY token DESC LIMIT 1
            """)
        insertAttempt = try database.prepare(
            """
            INSERT OR REPLACE INTO attempts (job, token, number, worker, started, ended, ending, error)
            VALUES (?, ?, ?, ?, ?, ?, ?, ?)
            """)
        setError = try database.prepare("UPDATE attempts SET error = ? WHERE job = ? AND token = ?")
        deleteAttempt = try database.prepare("DELETE FROM attempts WHERE job = ? AND token = ?")
        deleteIdleRelease = try database.prepare(
            """
            DELETE FROM attempts WHERE job = ?1 AND token = (SELECT max(token) FROM attempts WHERE job = ?1)
                AND ending = \(JobAttempt.Ending.released.rawValue)
                AND NOT EXISTS (SELECT 1 FROM steps WHERE job = ?1 AND steps.number > attempts.token)
            """)
        selectReason = try database.prepare(
            "SELECT error FROM attempts WHERE job = ? AND token = ? AND error IS NOT NULL")
        trimAttempts = try database.prepare(
            """
            DELETE FROM attempts WHERE job = ?1 AND token <= (
                SELECT token FROM attempts WHERE job = ?1 ORDER BY token DESC LIMIT 1 OFFSET ?2)
            """)
        deleteAttempts = try database.prepare("DELETE FROM attempts WHERE job = ?")
        insertTag = try database.prepare("INSERT OR IGNORE INTO tags (hash, job) VALUES (?, ?)")
        deleteTag = try database.prepare("DELETE FROM tags WHERE hash = ? AND job = ?")
        selectTagged = try database.prepare(
            "SELECT job FROM tags WHERE hash = ? AND job < ? ORDER BY job DESC LIMIT ?")
    }
}

// MARK: - Progress and results

extension JobNotes {
    func set(progress: [UInt8], of id: JobID) throws(DatabaseError) {
        try setProgress.bind(id.rawValue).run(blob: progress)
    }

    func set(result: [UInt8], of id: JobID) throws(DatabaseError) {
        try setResult.bind(id.rawValue).run(blob: result)
    }

    func notes(of id: JobID) throws(DatabaseError) -> (progress: [UInt8]?, result: [UInt8]?) {
        try selectNotes.bind(id.rawValue).first { row in
            (row.isNull(0) ? nil : row.blob(0), row.isNull(1) ? nil : row.blob(1))
        } ?? (nil, nil)
    }

    func deleteNotes(of id: JobID) throws(DatabaseError) { try deleteNotes.bind(id.rawValue).run() }
}

// MARK: - Attempts

extension JobNotes {
    /// Stores an attempt, and trims the job's history to the latest `JobLimits.attemptsKeptMax`.
    func add(_ attempt: JobAttempt, _ token: JobToken, of id: JobID) throws(DatabaseError) {
        insertAttempt.bind(id.rawValue).bind(token.rawValue).bind(Int(attempt.number)).bind(attempt.worker)
        insertAttempt.bind(attempt.startedAt).bind(attempt.endedAt ?? attempt.startedAt)
        try insertAttempt.bind(Int(attempt.ending.rawValue)).bind(attempt.error.map(Self.bytes)).run()
        try trimAttempts.bind(id.rawValue).bind(JobLimits.attemptsKeptMax).run()
    }

    func set(_ error: JobError, of id: JobID, _ token: JobToken) throws(DatabaseError) {
        try setError.bind(Self.bytes(of: error)).bind(id.rawValue).bind(token.rawValue).run()
    }

    func deleteAttempt(of id: JobID, _ token: JobToken) throws(DatabaseError) {
        try deleteAttempt.bind(id.rawValue).bind(token.rawValue).run()
    }

    /// Deletes the latest attempt if it was released, and the job has reached no new step since that began.
    func deleteIdleRelease(of id: JobID) throws(DatabaseError) { try deleteIdleRelease.bind(id.rawValue).run() }

    /// The reason that the worker gave when it released this lease.
    func reason(of id: JobID, _ token: JobToken) throws(DatabaseError) -> String? {
        try selectReason.bind(id.rawValue).bind(token.rawValue).first { Self.error($0.blob(0))?.message } ?? nil
    }

    func deleteAttempts(of id: JobID) throws(DatabaseError) { try deleteAttempts.bind(id.rawValue).run() }

    func attempts(of id: JobID) throws(DatabaseError) -> [JobAttempt] {
        try selectAttempts.bind(id.rawValue).all { Self.attempt($0) }
    }

    /// The latest attempt that failed or lost its lease.
    func lastFailure(of id: JobID) throws(DatabaseError) -> JobAttempt? {
        try selectLastFailure.bind(id.rawValue).first { Self.attempt($0) }
    }

    private static func attempt(_ row: borrowing DatabaseRow) -> JobAttempt {
        JobAttempt(
            number: UInt32(truncatingIfNeeded: row.int(0)), worker: row.text(1), startedAt: row.time(2),
            endedAt: row.time(3), ending: JobAttempt.Ending(rawValue: UInt8(truncatingIfNeeded: row.int(4))) ?? .lost,
            error: row.isNull(5) ? nil : error(row.blob(5)))
    }

    private static func bytes(of error: JobError) -> [UInt8] {
        var writer = WireWriter(capacity: 64)
        error.write(to: &writer)
        return writer.bytes
    }

    private static func error(_ bytes: [UInt8]) -> JobError? {
        var reader = WireReader(bytes.span)
        return try? JobError(reading: &reader)
    }
}

// MARK: - Tags

extension JobNotes {
    static func hash(of tag: String) -> UInt64 { XXH3.hash(tag.utf8.span, seed: 0) }

    func add(_ tags: [String], of id: JobID) throws(DatabaseError) {
        for tag in tags { try insertTag.bind(Self.hash(of: tag)).bind(id.rawValue).run() }
    }

    func delete(_ tags: [String], of id: JobID) throws(DatabaseError) {
        for tag in tags { try deleteTag.bind(Self.hash(of: tag)).bind(id.rawValue).run() }
    }

    /// Returns the jobs with this tag, newest first. A hash collision can add jobs with another tag.
    func tagged(_ tag: String, before id: JobID, max: Int) throws(DatabaseError) -> [JobID] {
        try selectTagged.bind(Self.hash(of: tag)).bind(id.rawValue).bind(max).all { JobID(rawValue: $0.uint(0)) }
    }
}
