import Reactor

/// The finished children that retention has passed over, because their parents may still read them
/// (job rule: spared children).
///
/// Retention takes the jobs of a queue and state in order, and either drops each or lists it here. So these rows are
/// always the first of their range, and retention goes on after the last of them. Once their parent has ended they are
/// *released*, and go first. Memory holds only what follows from the tables.
///
/// A finished job also stays for its own children, because a cancellation reaches them through it. Its row then has
/// `ownChildren` in place of a parent, and `nobody` once the last of them is gone. A dead job that blocks its sequence
/// is listed with `ownChildren` too.
final class SparedChildren {
    /// The part of a queue's completed and cancelled jobs that is spared.
    struct Share {
        var count = 0
        var bytes = 0
    }

    private var shares: [QueueID: Share] = [:]
    /// The number of rows, in all states.
    private var count = 0
    /// The parents that have released their children, and still have some here.
    private var released: [QueueID: Set<JobID>] = [:]

    private let database: Database
    private let insert: Statement
    private let selectParent: Statement
    private let delete: Statement
    private let selectChild: Statement
    private let selectLast: Statement
    private let selectNextJob: Statement
    private let selectAnyChild: Statement
    private let updateParent: Statement

    /// Ids hold a time, so no job has one of these.
    static let ownChildren = JobID(rawValue: 1)
    /// It differs by queue, because all rows of one parent are in one queue.
    private static func nobody(in queue: QueueID) -> JobID { JobID(rawValue: 2 + UInt64(queue.rawValue)) }

    private static let isDone = "IN (\(JobState.completed.rawValue), \(JobState.cancelled.rawValue))"

    /// Nil if the tables are older than version 11.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .safeDefaults else { return nil }
        self.database = database
        insert = try database.prepare("INSERT OR REPLACE INTO spared VALUES (?, ?, ?, ?, ?, ?)")
        selectParent = try database.prepare("SELECT parent FROM spared WHERE job = ?")
        delete = try database.prepare("DELETE FROM spared WHERE job = ?")
        selectChild = try database.prepare(
            "SELECT job FROM spared INDEXED BY spared_by_parent WHERE parent = ? ORDER BY job LIMIT 1")
        selectLast = try database.prepare(
            """
            SELECT rank, job FROM spared INDEXED BY spared_by_rank
            WHERE queue = ? AND state = ? ORDER BY rank DESC, job DESC LIMIT 1
            """)
        selectNextJob = try database.prepare(
            JobPosition.query(for: "rank, id", after: "jobs INDEXED BY jobs_by_state WHERE queue = ?3 AND state = ?4"))
        selectAnyChild = try database.prepare(
            "SELECT 1 FROM tags CROSS JOIN children USING (job) WHERE hash = ? AND parent = ? LIMIT 1")
        updateParent = try database.prepare("UPDATE spared SET parent = ? WHERE job = ?")
        try readFamilies()
    }

    private func readFamilies() throws(DatabaseError) {
        let select = try database.prepare(
            """
            SELECT parent, queue, count(*), total(state \(Self.isDone)), total(iif(state \(Self.isDone), size, 0)),
                ifnull((SELECT state \(Self.isDone) FROM jobs WHERE id = parent),
                    parent <> \(Self.ownChildren.rawValue))
            FROM spared GROUP BY parent, queue
            """)
        let _: [Void] = try select.all { row in
            let queue = QueueID(rawValue: row.int(1))
            count += row.int(2)
            shares[queue, default: Share()].count += row.int(3)
            shares[queue, default: Share()].bytes += row.hasCount(4) ? row.int(4) : 0
            if row.int(5) == 1 { released[queue, default: []].insert(JobID(rawValue: row.uint(0))) }
        }
    }

    /// A dead parent may be retried.
    static func areNeeded(byParentIn state: JobState) -> Bool { state != .completed && state != .cancelled }

    func share(of queue: QueueID) -> Share? { count == 0 ? nil : shares[queue] }

    /// The last spared job of a range. Nil if it has none.
    func last(_ state: JobState, in queue: QueueID) throws(DatabaseError) -> JobPosition? {
        count == 0 ? nil : try selectLast.bind(queue.rawValue).bind(Int(state.rawValue)).first { JobPosition($0) }
    }

    func firstJob(_ state: JobState, in queue: QueueID, after last: JobPosition) throws(DatabaseError) -> JobPosition? {
        selectNextJob.bind(last.rank).bind(last.id.rawValue).bind(queue.rawValue).bind(Int(state.rawValue))
        return try selectNextJob.first { JobPosition($0) }
    }

    func nextReleased(in queue: QueueID) throws(DatabaseError) -> JobID? {
        guard count > 0, let parent = released[queue]?.min() else { return nil }
        return try firstChild(of: parent)
    }

    /// Whether any child of the job still exists, in whatever state.
    func hasChildren(_ id: JobID) throws(DatabaseError) -> Bool {
        try selectAnyChild.bind(JobNotes.hash(of: id.parentTag)).bind(id.rawValue).first { _ in true } != nil
    }

    private func listedParent(of id: JobID) throws(DatabaseError) -> JobID? {
        count == 0 ? nil : try selectParent.bind(id.rawValue).first { JobID(rawValue: $0.uint(0)) }
    }

    private func firstChild(of parent: JobID) throws(DatabaseError) -> JobID? {
        try selectChild.bind(parent.rawValue).first { JobID(rawValue: $0.uint(0)) }
    }
}

// MARK: - Changes

extension SparedChildren {
    func add(_ child: JobRow, of parent: JobID) throws(DatabaseError) {
        try unlist(child)
        insert.bind(child.id.rawValue).bind(parent.rawValue).bind(child.queue.rawValue)
        try insert.bind(Int(child.state.rawValue)).bind(child.rank).bind(child.state == .dead ? 0 : child.size).run()
        adjustCounts(by: 1, for: child)
    }

    /// Call it before a job that may be listed changes its state, or is removed if `state` is nil.
    func noteChange(of job: JobRow, to state: JobState?) throws(DatabaseError) {
        guard count > 0 else { return }
        if job.extras.contains(.parent) {
            if state.map(Self.areNeeded) == true {
                released[job.queue]?.remove(job.id)
            } else if try firstChild(of: job.id) != nil {
                released[job.queue, default: []].insert(job.id)
            }
        }
        if job.state.isSettled { try unlist(job) }
    }

    /// Call it when an edit changes the job's size.
    func noteGrowth(of job: JobRow, by growth: Int) throws(DatabaseError) {
        guard job.state != .dead, try listedParent(of: job.id) != nil else { return }
        try database.prepare("UPDATE spared SET size = size + ? WHERE job = ?").bind(growth).bind(job.id.rawValue).run()
        shares[job.queue, default: Share()].bytes += growth
    }

    /// Call it after a child of this parent has been removed.
    func noteRemovedChild(of parent: JobID, in queue: QueueID) throws(DatabaseError) {
        guard try listedParent(of: parent) == Self.ownChildren, try !hasChildren(parent) else { return }
        try updateParent.bind(Self.nobody(in: queue).rawValue).bind(parent.rawValue).run()
        released[queue, default: []].insert(Self.nobody(in: queue))
    }

    private func unlist(_ job: JobRow) throws(DatabaseError) {
        guard let parent = try listedParent(of: job.id) else { return }
        try delete.bind(job.id.rawValue).run()
        adjustCounts(by: -1, for: job)
        if try firstChild(of: parent) == nil { released[job.queue]?.remove(parent) }
    }

    private func adjustCounts(by sign: Int, for child: JobRow) {
        count += sign
        guard child.state != .dead else { return }
        shares[child.queue, default: Share()].count += sign
        shares[child.queue, default: Share()].bytes += sign * child.size
    }

    /// After a rewind, jobs may finish before those that are listed. Retention lists them anew.
    func removeAll() throws(DatabaseError) {
        try database.execute("DELETE FROM spared")
        count = 0
        shares = [:]
        released = [:]
    }

    /// Whether every row agrees with its job.
    func isSound() throws(DatabaseError) -> Bool {
        let unfit = try database.prepare(
            """
            SELECT 1 FROM spared LEFT JOIN jobs ON id = job LEFT JOIN children USING (job)
            WHERE (spared.parent, spared.queue, spared.state, spared.rank, spared.size) IS NOT
                (iif(spared.parent IN (\(Self.ownChildren.rawValue), 2 + jobs.queue), spared.parent, children.parent),
                jobs.queue, jobs.state, jobs.rank, iif(jobs.state \(Self.isDone), jobs.size, 0))
            """)
        return try unfit.first { _ in true } == nil
    }
}
