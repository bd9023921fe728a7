import Reactor

/// The number of a queue in its partition's tables.
struct QueueID: Hashable, Sendable {
    let rawValue: Int
}

/// A queue's settings and counts. Its jobs are in the tables.
struct QueueRow {
    let id: QueueID
    let name: String
    var isPaused = false
    /// If nil, the default from the settings applies.
    var retention: JobRetention?
    /// By `JobState.rawValue`.
    var counts = [Int](repeating: 0, count: JobState.allCases.count)
    /// Payloads, results, steps and logs of completed and cancelled jobs.
    var settledBytes = 0
    var enqueued = 0
    var completed = 0
    var failed = 0

    subscript(state: JobState) -> Int {
        get { counts[Int(state.rawValue)] }
        set { counts[Int(state.rawValue)] = newValue }
    }

    /// Jobs that retention may drop.
    var settledCount: Int { self[.completed] + self[.cancelled] }
}

/// All queues of a partition: read once, changed in memory, and written back before each commit if they changed. So a
/// transaction writes a queue's row once, however many of its jobs it changes.
struct QueueTable {
    private(set) var rows: [QueueRow] = []
    private var indexes: [String: Int] = [:]
    private var indexesByID: [QueueID: Int] = [:]
    private var changed: [Int] = []
    private var isChanged: [Bool] = []

    private let insert: Statement
    private let update: Statement

    init(_ database: Database) throws(DatabaseError) {
        insert = try database.prepare("INSERT INTO queues (id, name) VALUES (?, ?)")
        update = try database.prepare(
            """
            UPDATE queues SET paused = ?, keep_count = ?, keep_age = ?, keep_bytes = ?, scheduled = ?, ready = ?,
                held = ?, leased = ?, retrying = ?, completed = ?, dead = ?, cancelled = ?, settled_bytes = ?,
                ever_enqueued = ?, ever_completed = ?, ever_failed = ? WHERE id = ?
            """)
        for row in try database.prepare(Self.selectAll).all({ QueueRow($0) }) {
            guard let row else { throw StoredNumber.impossible(in: "the table queues") }
            append(row)
        }
    }

    private static let selectAll = """
        SELECT id, name, paused, keep_count, keep_age, keep_bytes, scheduled, ready, held, leased, retrying,
            completed, dead, cancelled, settled_bytes, ever_enqueued, ever_completed, ever_failed
        FROM queues ORDER BY id
        """

    static func unreadable(in database: Database) throws(DatabaseError) -> [QueueID] {
        try database.ids(of: selectAll) { QueueRow($0) != nil }.map { QueueID(rawValue: Int(truncatingIfNeeded: $0)) }
    }

    /// Whether each queue counts exactly the jobs that it has.
    static func countsAgree(in database: Database) throws(DatabaseError) -> Bool {
        let differences = JobState.allCases.map { "\($0) != \(countOfJobs(in: $0))" }.joined(separator: " OR ")
        return try database.prepare("SELECT 1 FROM queues WHERE \(differences)").first { _ in true } == nil
    }

    /// An SQL expression for a row of `queues`.
    static func countOfJobs(in state: JobState) -> String {
        "(SELECT count(*) FROM jobs WHERE queue = queues.id AND state = \(state.rawValue))"
    }

    /// Returns the queue's index in `rows`, or nil if it does not exist.
    func index(of name: String) -> Int? { indexes[name] }

    func holds(_ id: QueueID) -> Bool { indexesByID[id] != nil }

    func name(of id: QueueID) throws(DatabaseError) -> String { rows[try index(of: id)].name }

    func index(of id: QueueID) throws(DatabaseError) -> Int {
        guard let index = indexesByID[id] else {
            // Not `.corrupt`: if a bug were the cause, every copy would set its undamaged file aside at the same entry.
            throw DatabaseError(.other, "a row names queue \(id.rawValue), which does not exist")
        }
        return index
    }

    /// Makes a queue. Its name must be new.
    mutating func add(_ name: String) throws(DatabaseError) -> Int {
        let id = QueueID(rawValue: (rows.last?.id.rawValue ?? 0) + 1)
        try insert.bind(id.rawValue).bind(name).run()
        append(QueueRow(id: id, name: name))
        return rows.count - 1
    }

    /// Changing a row through this subscript schedules it for the next `save`.
    subscript(index: Int) -> QueueRow {
        get { rows[index] }
        _modify {
            if !isChanged[index] {
                isChanged[index] = true
                changed.append(index)
            }
            yield &rows[index]
        }
    }

    mutating func save() throws(DatabaseError) {
        for index in changed {
            let row = rows[index]
            update.bind(row.isPaused ? 1 : 0)
            if let retention = row.retention {
                update.bind(retention.count).bind(retention.age).bind(retention.bytes)
            } else {
                update.bindNull().bindNull().bindNull()
            }
            for count in row.counts { update.bind(count) }
            update.bind(row.settledBytes).bind(row.enqueued).bind(row.completed).bind(row.failed)
            try update.bind(row.id.rawValue).run()
            isChanged[index] = false
        }
        changed.removeAll(keepingCapacity: true)
    }

    private mutating func append(_ row: QueueRow) {
        indexes[row.name] = rows.count
        indexesByID[row.id] = rows.count
        rows.append(row)
        isChanged.append(false)
    }
}

extension QueueRow {
    /// Nil if a number is impossible.
    fileprivate init?(_ row: borrowing DatabaseRow) {
        guard row.hasCount(0), row.int(3) >= 0, row.int(5) >= 0, row.hasSize(14) else { return nil }
        for column: Int32 in 6...17 where column != 14 && !row.hasCount(column) { return nil }
        id = QueueID(rawValue: row.int(0))
        name = row.text(1)
        isPaused = row.int(2) != 0
        if !row.isNull(3) { retention = JobRetention(count: row.int(3), age: row.interval(4), bytes: row.int(5)) }
        for state in JobState.allCases { self[state] = row.int(6 + Int32(state.rawValue)) }
        settledBytes = row.int(14)
        enqueued = row.int(15)
        completed = row.int(16)
        failed = row.int(17)
    }
}
