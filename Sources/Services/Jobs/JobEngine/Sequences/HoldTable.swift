import Cluster
import Reactor

/// The holds that keep a sequence shut after its first job was cancelled (job rule: cancellation holds). A hold
/// outlives its job.
final class HoldTable {
    struct Row {
        let job: JobID
        let token: JobToken
        let key: SequenceTable.Key
        /// When the job was cancelled.
        let since: WallTime
        /// The length of the job's lease. Zero once no handler can be running.
        var lease: Interval
        var until: WallTime
    }

    /// So that a loop which cancels one job after another starts none of them.
    static let timeMin = Interval.seconds(2)
    /// A handler may hang.
    static let timeMax = Interval.minutes(10)

    /// Nearly always true, and then nothing asks the table.
    private(set) var isEmpty = true

    private let database: Database
    private let insert: Statement
    private let delete: Statement
    private let selectByJob: Statement
    private let selectByKey: Statement
    private let selectDue: Statement
    private let selectAny: Statement

    /// Nil if the tables are older than version 12.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .gates else { return nil }
        self.database = database
        let select = "SELECT job, token, queue, key, since, lease, until FROM holds"
        insert = try database.prepare("INSERT OR REPLACE INTO holds VALUES (?, ?, ?, ?, ?, ?, ?, ?)")
        delete = try database.prepare("DELETE FROM holds WHERE job = ? AND token = ?")
        selectByJob = try database.prepare("\(select) WHERE job = ? ORDER BY token")
        selectByKey = try database.prepare(
            "SELECT job FROM holds INDEXED BY holds_by_key WHERE queue = ? AND key = ? ORDER BY job LIMIT 1")
        selectDue = try database.prepare(
            "\(select) INDEXED BY holds_due WHERE running = ? AND until <= ? ORDER BY until, job, token LIMIT ?")
        selectAny = try database.prepare("SELECT 1 FROM holds LIMIT 1")
        try reconcile()
    }

    /// Call it after changing the table with a statement from outside this class.
    func reconcile() throws(DatabaseError) { isEmpty = try selectAny.first { _ in true } == nil }

    /// The hold ends at `row.until`, or at the nearest time that its limits allow.
    func save(_ row: Row) throws(DatabaseError) {
        isEmpty = false
        let until = min(max(row.until, row.since + Self.timeMin), row.since + Self.timeMax)
        insert.bind(row.job.rawValue).bind(row.token.rawValue).bind(row.key).bind(row.since).bind(row.lease)
        try insert.bind(until).bind(row.lease > .zero ? 1 : 0).run()
    }

    func remove(_ row: Row) throws(DatabaseError) {
        try delete.bind(row.job.rawValue).bind(row.token.rawValue).run()
        try reconcile()
    }

    func all(of id: JobID) throws(DatabaseError) -> [Row] {
        isEmpty ? [] : try selectByJob.bind(id.rawValue).all { Row($0) }
    }

    /// A cancelled job that keeps this sequence shut.
    func job(holding key: SequenceTable.Key) throws(DatabaseError) -> JobID? {
        isEmpty ? nil : try selectByKey.bind(key).first { JobID(rawValue: $0.uint(0)) }
    }

    func hasAny(in queue: QueueID) throws(DatabaseError) -> Bool {
        guard !isEmpty else { return false }
        let select = try database.prepare("SELECT 1 FROM holds INDEXED BY holds_by_key WHERE queue = ? LIMIT 1")
        return try select.bind(queue.rawValue).first { _ in true } ?? false
    }

    /// - Parameter areRunning: asks for the holds that end like a lease, or else for the others.
    func due(_ max: Int, at time: WallTime, areRunning: Bool) throws(DatabaseError) -> [Row] {
        isEmpty ? [] : try selectDue.bind(areRunning ? 1 : 0).bind(time).bind(max).all { Row($0) }
    }

    func nextEnd(areRunning: Bool) throws(DatabaseError) -> WallTime? {
        try due(1, at: WallTime(milliseconds: UInt64(Int64.max)), areRunning: areRunning).first?.until
    }

    func rewind(to time: WallTime) throws(DatabaseError) {
        let update = try database.prepare(
            "UPDATE holds SET since = min(since, ?1), until = min(until, ?1 + min(max(lease, ?2), ?3))")
        try update.bind(time).bind(Self.timeMin).bind(Self.timeMax).run()
    }

    /// For the comparison of copies.
    func writeSums(to writer: inout WireWriter) throws(DatabaseError) {
        let sums = try database.prepare("SELECT count(*), sum(until % 1000003) FROM holds")
        _ = try sums.first { row in for column: Int32 in 0...1 { writer.append(row.uint(column)) } }
    }
}

// MARK: - Damage

extension HoldTable {
    /// Such a row could keep its sequence shut for ever.
    private static let impossible = """
        holds WHERE running NOT IN (0, 1) OR typeof(until) != 'integer' OR typeof(key) != 'text'
            OR until NOT BETWEEN since AND since + \(timeMax.milliseconds)
            OR since NOT BETWEEN 0 AND (SELECT time FROM meta) OR queue NOT IN (SELECT id FROM queues)
        """

    func isSound() throws(DatabaseError) -> Bool {
        try database.prepare("SELECT 1 FROM \(Self.impossible)").first { _ in true } == nil
    }

    func repair() throws(DatabaseError) {
        try database.execute("DELETE FROM \(Self.impossible)")
        try reconcile()
    }
}

extension HoldTable.Row {
    fileprivate init(_ row: borrowing DatabaseRow) {
        self.init(
            job: JobID(rawValue: row.uint(0)), token: JobToken(rawValue: row.uint(1)),
            key: SequenceTable.Key(queue: QueueID(rawValue: row.int(2)), name: row.text(3)), since: row.time(4),
            lease: row.interval(5), until: row.time(6))
    }
}
