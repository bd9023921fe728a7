import Reactor

/// Pages of positions for lists, each a walk along an index (job rule: pagination).
final class JobLists {
    private let byID: Statement
    private let byIDInQueue: Statement
    private let rising: Statement
    private let falling: Statement
    private let risingOfType: Statement
    private let fallingOfType: Statement
    private let dead: Statement
    private let deadOfType: Statement

    /// The most jobs of a queue that a page may sort by id. That takes a few milliseconds.
    static let sortedMax = 20_000

    init(_ database: Database) throws(DatabaseError) {
        let newest = "id < ? AND id >= ? ORDER BY id DESC LIMIT ?"
        byID = try database.prepare("SELECT 0, id FROM jobs WHERE \(newest)")
        byIDInQueue = try database.prepare(
            "SELECT 0, id FROM jobs INDEXED BY jobs_by_state WHERE queue = ? AND \(newest)")
        let byState = "SELECT rank, id FROM jobs INDEXED BY jobs_by_state WHERE queue = ? AND state = ?"
        let byType = """
            SELECT rank, id FROM jobs INDEXED BY jobs_by_type
            WHERE (state = 1 OR state = 6) AND queue = ? AND state = ? AND type = ?
            """
        let upwards = "AND (rank, id) > (?, ?) ORDER BY rank, id LIMIT ?"
        let downwards = "AND (rank, id) < (?, ?) ORDER BY rank DESC, id DESC LIMIT ?"
        rising = try database.prepare("\(byState) \(upwards)")
        falling = try database.prepare("\(byState) \(downwards)")
        risingOfType = try database.prepare("\(byType) \(upwards)")
        fallingOfType = try database.prepare("\(byType) \(downwards)")
        let unflagged = "AND extras & ? = 0 ORDER BY rank, id LIMIT ?"
        dead = try database.prepare("\(byState) \(unflagged)")
        deadOfType = try database.prepare("\(byType) \(unflagged)")
    }

    /// Returns up to `max` jobs with ids in `lowest..<id`, newest first. With a queue, it reads all its ids.
    func latest(
        _ max: Int, before id: JobID, from lowest: JobID, in queue: QueueID? = nil
    ) throws(DatabaseError) -> [JobPosition] {
        let statement = queue.map { byIDInQueue.bind($0.rawValue) } ?? byID
        return try statement.bind(id.rawValue).bind(lowest.rawValue).bind(max).all { JobPosition($0) }
    }

    /// Returns the dead jobs that have none of these flags, in the order of their deaths.
    func firstDead(
        _ max: Int, in queue: QueueID, type: String?, without flags: JobRow.Extras
    ) throws(DatabaseError) -> [JobPosition] {
        let statement = (type == nil ? dead : deadOfType).bind(queue.rawValue).bind(Int(JobState.dead.rawValue))
        if let type { statement.bind(type) }
        return try statement.bind(Int(flags.rawValue)).bind(max).all { JobPosition($0) }
    }

    /// Returns the jobs of a state with the highest ranks, from the last on.
    func last(_ max: Int, _ state: JobState, in queue: QueueID) throws(DatabaseError) -> [JobPosition] {
        falling.bind(queue.rawValue).bind(Int(state.rawValue)).bind(UInt64(Int64.max)).bind(0)
        return try falling.bind(max).all { JobPosition($0) }
    }

    /// Returns a queue's jobs in one state, in that state's order. `type` works only for ready and dead jobs.
    func next(
        _ max: Int, _ state: JobState, in queue: QueueID, type: String?, after position: JobPosition?
    ) throws(DatabaseError) -> [JobPosition] {
        let isFalling = state.isSettled
        let first = JobPosition(rank: isFalling ? UInt64(Int64.max) : 0, id: JobID(rawValue: 0))
        let start = position ?? first
        let statement = type == nil ? (isFalling ? falling : rising) : (isFalling ? fallingOfType : risingOfType)
        statement.bind(queue.rawValue).bind(Int(state.rawValue))
        if let type { statement.bind(type) }
        return try statement.bind(start.rank).bind(start.id.rawValue).bind(max).all { JobPosition($0) }
    }
}
