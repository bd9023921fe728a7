import Cluster
import Reactor

/// The tables of version 9: each child's parent, and each parent's counts. Children outlive a removed parent.
final class FamilyTable {
    /// The parents whose last unfinished child has finished in this entry, in that order.
    var finished: [JobID] = []

    let database: Database
    private let insertChild: Statement
    private let selectParent: Statement
    private let deleteChild: Statement
    private let insertCounts: Statement
    private let selectCounts: Statement
    private let deleteCounts: Statement

    init(_ database: Database) throws(DatabaseError) {
        self.database = database
        insertChild = try database.prepare("INSERT INTO children VALUES (?, ?)")
        selectParent = try database.prepare("SELECT parent FROM children WHERE job = ?")
        deleteChild = try database.prepare("DELETE FROM children WHERE job = ?")
        insertCounts = try database.prepare("INSERT OR REPLACE INTO families VALUES (?, ?, ?, ?, ?)")
        selectCounts = try database.prepare("SELECT * FROM families WHERE job = ?")
        deleteCounts = try database.prepare("DELETE FROM families WHERE job = ?")
    }

    /// The caller counts the child.
    func addChild(_ child: JobID, of parent: JobID) throws(DatabaseError) {
        try insertChild.bind(child.rawValue).bind(parent.rawValue).run()
    }

    func parent(of child: JobID) throws(DatabaseError) -> JobID {
        guard let parent = try selectParent.bind(child.rawValue).first({ JobID(rawValue: $0.uint(0)) }) else {
            throw JobTables.damaged(child)
        }
        return parent
    }

    /// All are zero for a job that has never had children.
    func counts(of job: JobRow) throws(DatabaseError) -> ChildCounts {
        guard job.extras.contains(.parent) else { return ChildCounts() }
        guard let counts = try storedCounts(of: job.id) else { throw JobTables.damaged(job.id) }
        return counts
    }

    private func storedCounts(of parent: JobID) throws(DatabaseError) -> ChildCounts? {
        guard let row = try selectCounts.bind(parent.rawValue).first({ ChildCounts($0) }) else { return nil }
        guard let row else { throw StoredNumber.impossible(in: "the table families") }
        return row
    }

    /// Whether the job has all its children still, and added them before this time.
    func hasSpawnedAll(_ job: JobRow, before time: WallTime) throws(DatabaseError) -> Bool {
        let counts = try counts(of: job)
        let select = try database.prepare("SELECT count(*) FROM children WHERE job > ?1 AND job < ?2 AND parent = ?1")
        let end = JobID(firstAfter: WallTime(milliseconds: max(time.milliseconds, 1) - 1))
        let earlier = try select.bind(job.id.rawValue).bind(end.rawValue).first { $0.int(0) }
        return earlier == counts.unfinished + counts.completed + counts.dead + counts.cancelled
    }

    func set(_ counts: ChildCounts, of parent: JobID) throws(DatabaseError) {
        insertCounts.bind(parent.rawValue).bind(counts.unfinished).bind(counts.completed)
        try insertCounts.bind(counts.dead).bind(counts.cancelled).run()
    }

    /// Call it before the child's state changes to `state`.
    func countStateChange(_ child: JobRow, as state: JobState) throws(DatabaseError) {
        guard child.state.isSettled || state.isSettled else { return }
        let parent = try parent(of: child.id)
        guard var counts = try storedCounts(of: parent) else { return }
        guard counts[child.state] > 0 else { throw JobTables.damaged(parent) }
        counts[child.state] -= 1
        counts[state] += 1
        try set(counts, of: parent)
        if counts.unfinished == 0 { finished.append(parent) }
    }

    /// An unfinished child counts as cancelled.
    func remove(_ job: JobRow) throws(DatabaseError) {
        if job.extras.contains(.parent) { try deleteCounts.bind(job.id.rawValue).run() }
        guard job.extras.contains(.child) else { return }
        if !job.state.isSettled { try countStateChange(job, as: .cancelled) }
        try deleteChild.bind(job.id.rawValue).run()
    }

    /// Writes the rows of a range of jobs, for the comparison of copies.
    func writeRows(from first: UInt64, through last: UInt64, to writer: inout WireWriter) throws(DatabaseError) {
        for (table, columns) in [("children", Int32(2)), ("families", 5)] {
            let select = try database.prepare("SELECT * FROM \(table) WHERE job BETWEEN ? AND ? ORDER BY job")
            _ = try select.bind(first).bind(last).all { row in
                for column in 0..<columns { writer.append(row.uint(column)) }
            }
        }
    }
}

extension ChildCounts {
    /// Decodes a row of `families`. Nil if a number is impossible.
    init?(_ row: borrowing DatabaseRow) {
        for column: Int32 in 1...4 where !row.hasCount(column) { return nil }
        unfinished = row.int(1)
        completed = row.int(2)
        dead = row.int(3)
        cancelled = row.int(4)
    }
}
