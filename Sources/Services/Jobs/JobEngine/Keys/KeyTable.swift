import Cluster
import Reactor

/// The limits of keys, and the state of each job that has a key. Jobs are counted in an index instead of in counters,
/// which could drift.
final class KeyTable {
    struct Key: Hashable {
        let queue: QueueID
        let name: String

        /// Compares bytes, as SQLite does. Swift would treat the two encodings of é as equal.
        static func == (left: Key, right: Key) -> Bool {
            left.queue == right.queue && left.name.utf8.elementsEqual(right.name.utf8)
        }
    }

    struct Row {
        /// The numbers of the newest job.
        var limit: JobLimit
        var window = RateWindow()
        /// When to check the key again, even if none of its jobs changes.
        var wake: WallTime?

        // The rest needs version 13.

        /// Stored in `overrides`.
        var override: KeyOverride?
        /// The time of the last lease, and of the last resume.
        var startedAt = WallTime.zero
        var resumedAt = WallTime.zero
        /// Admission writes these two, for their indexes. See `KeyDetails` and `StalledKey`.
        var heldSince: WallTime?
        var stalledSince: WallTime?

        var inForce: JobLimit { limit.under(override) }
        var isPaused: Bool { override?.isPaused == true }

        /// How many more leases the key may have now, if each costs 1.
        func room(running: Int, at time: WallTime) -> Int {
            isPaused ? 0 : inForce.room(running: running, window, at: time)
        }
    }

    /// Keys whose jobs have changed in this entry.
    private var touched = TouchedKeys()
    private var knownWake: WallTime??
    /// Nil until the tables have version 10.
    private(set) var turns: TurnTable?
    /// These three are nil until the tables have version 13.
    private(set) var places: PlaceTable?
    private(set) var overrides: OverrideTable?
    private(set) var lists: KeyLists?

    private var selectRow: Statement
    private var insertRow: Statement
    private let deleteRow: Statement
    private let selectDue: Statement
    private let selectWake: Statement
    private let insertJob: Statement
    private let updateJob: Statement
    private let deleteJob: Statement
    private let selectKey: Statement
    private let countJobs: Statement
    private let countHeldFront: Statement
    private let countReadyFront: Statement
    private let selectHeld: Statement
    private let selectOldestSerial: Statement

    init(_ database: Database) throws(DatabaseError) {
        let ofKey = "WHERE queue = ? AND key = ?"
        selectRow = try database.prepare("SELECT bounds, recent, wake FROM limits \(ofKey)")
        insertRow = try database.prepare(
            "INSERT OR REPLACE INTO limits (queue, key, bounds, recent, wake) VALUES (?, ?, ?, ?, ?)")
        deleteRow = try database.prepare("DELETE FROM limits \(ofKey)")
        let waking = "FROM limits INDEXED BY limits_wake WHERE wake IS NOT NULL"
        selectDue = try database.prepare("SELECT queue, key \(waking) AND wake <= ? ORDER BY wake, queue, key LIMIT ?")
        selectWake = try database.prepare("SELECT wake \(waking) ORDER BY wake LIMIT 1")
        insertJob = try database.prepare("INSERT INTO keyed (queue, key, state, rank, id) VALUES (?, ?, ?, ?, ?)")
        updateJob = try database.prepare("UPDATE keyed SET state = ?, rank = ? WHERE id = ?")
        deleteJob = try database.prepare("DELETE FROM keyed WHERE id = ?")
        selectKey = try database.prepare("SELECT key FROM keyed WHERE id = ?")
        let jobs = "FROM keyed INDEXED BY keyed_by_state \(ofKey)"
        countJobs = try database.prepare("SELECT count(*) FROM (SELECT 1 \(jobs) AND state BETWEEN ? AND ? LIMIT ?)")
        let atFront = "state = \(JobState.held.rawValue) AND rank = \(JobRank.front)"
        countHeldFront = try database.prepare("SELECT count(*) FROM (SELECT 1 \(jobs) AND \(atFront) LIMIT ?)")
        countReadyFront = try database.prepare(
            """
            SELECT count(*) FROM (
                SELECT 1 \(jobs) AND state = \(JobState.ready.rawValue)
                AND (SELECT rank FROM jobs WHERE jobs.id = keyed.id) = \(JobRank.front) LIMIT ?)
            """)
        selectHeld = try database.prepare(
            "SELECT rank, id \(jobs) AND state = \(JobState.held.rawValue) ORDER BY rank, id LIMIT ?")
        selectOldestSerial = try database.prepare(
            """
            SELECT min((
                SELECT rank & \(1 << JobRank.timeBits - 1) FROM keyed INDEXED BY keyed_by_state
                WHERE queue = ?1 AND key = name AND state = \(JobState.held.rawValue) AND rank > \(JobRank.front)
                ORDER BY rank LIMIT 1))
            FROM (SELECT key AS name FROM limits WHERE queue = ?1 AND key BETWEEN ?2 AND ?2 || '~' LIMIT ?3)
            """)
        try prepareNewerTables(database)
    }

    func prepareNewerTables(_ database: Database) throws(DatabaseError) {
        turns = try TurnTable(database)
        places = try PlaceTable(database)
        overrides = try OverrideTable(database)
        lists = try KeyLists(database)
        guard places != nil else { return }
        let columns = "bounds, recent, wake, started, resumed, held_since, stalled_since"
        selectRow = try database.prepare("SELECT \(columns) FROM limits WHERE queue = ? AND key = ?")
        insertRow = try database.prepare(
            "INSERT OR REPLACE INTO limits (queue, key, \(columns), paused) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)")
    }

    func touch(_ key: Key) { touched.add(key) }

    func takeTouched() -> [Key] { touched.take() }
}

// MARK: - Limits

extension KeyTable {
    func row(of key: Key) throws(DatabaseError) -> Row? {
        let hasTimes = places != nil
        let found = try selectRow.bind(key).first { stored -> Row? in
            let bounds = stored.blob(0)
            var reader = WireReader(bounds.span)
            guard let limit = try? JobLimit(reading: &reader) else { return nil }
            var row = Row(limit: limit, window: RateWindow(stored.blob(1)), wake: stored.optionalTime(2))
            guard hasTimes else { return row }
            row.startedAt = stored.time(3)
            row.resumedAt = stored.time(4)
            row.heldSince = stored.optionalTime(5)
            row.stalledSince = stored.optionalTime(6)
            return row
        }
        guard let found else { return nil }
        guard var row = found else { throw DatabaseError(.corrupt, "the limit of a key can't be read") }
        row.override = try overrides?.override(of: key)
        return row
    }

    /// For a key that has no row.
    func newRow(_ limit: JobLimit, of key: Key) throws(DatabaseError) -> Row {
        Row(limit: limit, override: try overrides?.override(of: key))
    }

    func set(_ row: Row?, of key: Key) throws(DatabaseError) {
        knownWake = .none
        guard let row else { return try deleteRow.bind(key).run() }
        var writer = WireWriter(capacity: 32)
        row.limit.write(to: &writer)
        insertRow.bind(key).bind(writer.bytes).bind(row.window.bytes).bind(row.wake)
        if places != nil {
            insertRow.bind(row.startedAt).bind(row.resumedAt).bind(row.heldSince).bind(row.stalledSince)
            insertRow.bind(row.isPaused ? 1 : 0)
        }
        try insertRow.run()
    }

    func due(_ max: Int, at time: WallTime) throws(DatabaseError) -> [Key] {
        try selectDue.bind(time).bind(max).all { Key(queue: QueueID(rawValue: $0.int(0)), name: $0.text(1)) }
    }

    var nextWake: WallTime? {
        get throws(DatabaseError) {
            if let knownWake { return knownWake }
            let wake = try StoredNumber.checked(rank: try selectWake.first { $0.uint(0) }).map(
                WallTime.init(milliseconds:))
            knownWake = .some(wake)
            return wake
        }
    }

    /// Whether every limit can be decoded, and `keyed` has the queue and state of each job with a limit.
    static func isSound(in database: Database) throws(DatabaseError) -> Bool {
        let unreadable = try database.ids(of: "SELECT queue, bounds FROM limits") { row in
            let bounds = row.blob(1)
            var reader = WireReader(bounds.span)
            return (try? JobLimit(reading: &reader)) != nil
        }
        let unlisted = try database.prepare(
            """
            SELECT 1 FROM jobs LEFT JOIN keyed USING (id, queue, state)
            WHERE extras & \(JobRow.Extras.limit.rawValue) AND keyed.key IS NULL
            """)
        guard try unlisted.first({ _ in true }) == nil, unreadable.isEmpty else { return false }
        return try TurnTable.isSound(in: database)
    }

    /// Call it after changing `limits` with a statement from outside this class.
    func forgetWake() { knownWake = .none }

    /// Forgets all recent leases, and makes every key due for a check.
    func reset(in database: Database) throws(DatabaseError) {
        knownWake = .none
        try database.execute("UPDATE limits SET recent = x'', wake = 0")
    }
}

// MARK: - Jobs

extension KeyTable {
    /// The job's limit replaces that of the key's earlier jobs.
    func add(_ job: JobRow, _ limit: KeyLimit, at time: WallTime) throws(DatabaseError) {
        let key = Key(queue: job.queue, name: limit.key)
        if let places {
            try places.insert(job, of: key, cost: limit.cost, at: time)
        } else {
            try bindState(of: job, to: insertJob.bind(key)).run()
        }
        // Only a salvage adds ready jobs.
        if job.state == .ready { try update(job, entry: 0, at: time) }
        touch(key)

        guard var row = try row(of: key) else { return try set(try newRow(limit.limit, of: key), of: key) }
        guard row.limit != limit.limit else { return }
        let period = row.inForce.rate?.per
        row.limit = limit.limit
        if row.inForce.rate?.per != period { row.window = RateWindow() }
        row.wake = nil
        try set(row, of: key)
    }

    func update(_ job: JobRow, entry: UInt64, at time: WallTime) throws(DatabaseError) {
        touch(try key(of: job))
        if let places { return try places.update(job, entry: entry, at: time) }
        if let turns { return try turns.update(job, entry: entry) }
        try bindState(of: job, to: updateJob).run()
    }

    func remove(_ job: JobRow) throws(DatabaseError) {
        if !job.state.isSettled { touch(try key(of: job)) }
        try deleteJob.bind(job.id.rawValue).run()
    }

    private func bindState(of job: JobRow, to statement: Statement) -> Statement {
        statement.bind(Int(job.state.rawValue)).bind(job.heldRank).bind(job.id.rawValue)
    }

    func key(of job: JobRow) throws(DatabaseError) -> Key {
        guard let name = try selectKey.bind(job.id.rawValue).first({ $0.text(0) }) else {
            throw JobTables.damaged(job.id)
        }
        return Key(queue: job.queue, name: name)
    }

    /// Counts the jobs in the states from `first` to `last`, up to `max`.
    func count(
        _ first: JobState, through last: JobState? = nil, of key: Key, max: Int = JobLimits.concurrencyMax
    ) throws(DatabaseError) -> Int {
        countJobs.bind(key).bind(Int(first.rawValue)).bind(Int((last ?? first).rawValue))
        return try countJobs.bind(max).first { $0.int(0) } ?? 0
    }

    func countHeldAtFront(of key: Key, max: Int) throws(DatabaseError) -> Int {
        try countHeldFront.bind(key).bind(max).first { $0.int(0) } ?? 0
    }

    /// Looks up each ready job, because `keyed` has their ranks only since version 10.
    func countReadyAtFront(of key: Key, max: Int) throws(DatabaseError) -> Int {
        try countReadyFront.bind(key).bind(max).first { $0.int(0) } ?? 0
    }

    func firstHeld(_ max: Int, of key: Key) throws(DatabaseError) -> [JobPosition] {
        try selectHeld.bind(key).bind(max).all { JobPosition($0) }
    }

    func cost(of id: JobID) throws(DatabaseError) -> Int { try places?.cost(of: id) ?? 1 }

    /// The key's unfinished jobs that are in no implicit sequence: started ones, and then the others by their ids.
    func ungated(_ max: Int, of key: Key, in database: Database) throws(DatabaseError) -> [JobID] {
        let select = try database.prepare(
            """
            SELECT id FROM keyed INDEXED BY keyed_by_state CROSS JOIN jobs USING (id)
            WHERE keyed.queue = ? AND key = ? AND keyed.state <= \(JobState.retrying.rawValue)
                AND extras & \(JobRow.Extras.gated.rawValue) = 0
            ORDER BY token = 0, id LIMIT ?
            """)
        return try select.bind(key).bind(max).all { JobID(rawValue: $0.uint(0)) }
    }

    /// Since when the oldest job has waited for an earlier run of the same work. Looks at a bounded number of keys.
    func oldestSerial(in queue: QueueID) throws(DatabaseError) -> WallTime? {
        selectOldestSerial.bind(queue.rawValue).bind(KeyLimit.serialPrefix).bind(JobLimits.rowsPerPageMax)
        return try selectOldestSerial.first { $0.isNull(0) ? nil : $0.time(0) } ?? nil
    }

    /// The leases that count against the key's concurrency.
    func running(of key: Key, _ row: Row) throws(DatabaseError) -> Int {
        row.inForce.concurrency == nil ? 0 : try count(.leased, of: key)
    }
}

extension DatabaseRow {
    fileprivate func optionalTime(_ column: Int32) -> WallTime? { isNull(column) ? nil : time(column) }
}

extension Statement {
    @discardableResult
    func bind(_ key: KeyTable.Key) -> Statement { bind(key.queue.rawValue).bind(key.name) }
}
