import Reactor

/// The ids that a purge has yet to delete, in the tables `purges` and `purged`. Purges of the same queue and states
/// share a list.
final class PurgeList {
    private let database: Database
    private let queue: QueueID
    /// Bits, by `JobState.rawValue`.
    private let states: Int
    /// Those whose jobs are not all listed yet. The lowest is listed up to `position`.
    private var unlisted: Int
    private var position: JobPosition?

    private static let listedPerEntryMax = 10_000
    /// A request that comes later than this after the last step is a new purge.
    static let pauseMax = Interval.minutes(1)

    private static func bits(_ states: some Sequence<JobState>) -> Int { states.reduce(0) { $0 | 1 << $1.rawValue } }

    init(beginning states: [JobState], of queue: QueueID, in database: Database, at time: WallTime)
        throws(DatabaseError)
    {
        try Self.remove(of: queue, idleSince: time - Self.pauseMax, in: database)
        self.database = database
        self.queue = queue
        self.states = Self.bits(states)
        unlisted = self.states
    }

    init?(continuing states: [JobState], of queue: QueueID, in database: Database, at time: WallTime)
        throws(DatabaseError)
    {
        let select = try database.prepare(
            "SELECT rank, job, unlisted FROM purges WHERE queue = ? AND states = ? AND time > ?")
        select.bind(queue.rawValue).bind(Self.bits(states)).bind(time - Self.pauseMax)
        guard let row = try select.first({ ($0.isNull(0) ? nil : JobPosition($0), $0.int(2)) }) else { return nil }
        self.database = database
        self.queue = queue
        self.states = Self.bits(states)
        position = row.0
        unlisted = row.1
    }

    /// Removes the queue's lists, or those whose last step was no later than `idleSince`.
    static func remove(of queue: QueueID, idleSince: WallTime? = nil, in database: Database) throws(DatabaseError) {
        let select = try database.prepare("SELECT states FROM purges WHERE queue = ? AND time <= ifnull(?, time)")
        for states in try select.bind(queue.rawValue).bind(idleSince).all({ $0.int(0) }) {
            try remove(of: queue, states: states, in: database)
        }
    }

    private static func remove(of queue: QueueID, states: Int, in database: Database) throws(DatabaseError) {
        for table in ["purges", "purged"] {
            let delete = try database.prepare("DELETE FROM \(table) WHERE queue = ? AND states = ?")
            try delete.bind(queue.rawValue).bind(states).run()
        }
    }

    func covers(_ state: JobState) -> Bool { states & Self.bits([state]) != 0 }

    /// Lists further jobs, and returns whether the list is complete.
    func extend(from lists: JobLists, at time: WallTime) throws(DatabaseError) -> Bool {
        let insert = try database.prepare("INSERT OR IGNORE INTO purged VALUES (?, ?, ?)")
        var room = Self.listedPerEntryMax
        for state in JobState.allCases where unlisted & Self.bits([state]) != 0 && room > 0 {
            let page = try lists.next(room, state, in: queue, type: nil, after: position)
            for job in page { try insert.bind(queue.rawValue).bind(states).bind(job.id.rawValue).run() }
            room -= page.count
            position = room > 0 ? nil : page.last
            if room > 0 { unlisted &= ~Self.bits([state]) }
        }

        let save = try database.prepare("INSERT OR REPLACE INTO purges VALUES (?, ?, ?, ?, ?, ?)")
        save.bind(queue.rawValue).bind(states).bind(unlisted).bind(time)
        if let position { save.bind(position.rank).bind(position.id.rawValue) } else { save.bindNull().bindNull() }
        try save.run()
        return room > 0
    }

    /// The list is gone once it has no more.
    func take(_ max: Int) throws(DatabaseError) -> (ids: [JobID], hasMore: Bool) {
        let select = try database.prepare("SELECT job FROM purged WHERE queue = ? AND states = ? ORDER BY job LIMIT ?")
        let ids = try select.bind(queue.rawValue).bind(states).bind(max + 1).all { JobID(rawValue: $0.uint(0)) }
        guard ids.count > max else {
            try Self.remove(of: queue, states: states, in: database)
            return (ids, false)
        }
        let delete = try database.prepare("DELETE FROM purged WHERE queue = ? AND states = ? AND job < ?")
        try delete.bind(queue.rawValue).bind(states).bind(ids[max].rawValue).run()
        return (ids.dropLast(), true)
    }
}
