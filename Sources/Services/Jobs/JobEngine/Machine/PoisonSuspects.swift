import Reactor

/// Finds the jobs that a worker may take while it runs a suspect (job rule: poison jobs).
///
/// Further suspects stay ready, and leases read past them: a crash loop makes suspects of a whole backlog, and putting
/// those off would rewrite them all again and again. An index without them would slow every change of every job. So
/// this class remembers how far it has read. That changes no answer, so copies need not agree on it.
final class PoisonSuspects {
    /// The ready jobs of one type, as bytes like SQLite compares them, or of all types.
    private typealias Line = [UInt8]?
    /// By `JobRank.level`: the ready jobs of that level up to this position are all suspects.
    private typealias Floors = [UInt64: JobPosition]

    private var floors: [QueueID: [Line: Floors]] = [:]
    /// The queues in which a lease has skipped a suspect, since the last suspect ended.
    private var blocked: Set<String> = []
    /// The queues whose waiting workers all have to look again.
    private var stirred: Set<String> = []

    private let selectRunning: Statement
    private let selectReady: Statement
    private let selectReadyOfType: Statement

    /// The lines of one queue that have floors. Beyond it, they are read anew.
    private static let linesMax = 10_000

    init(_ database: Database) throws(DatabaseError) {
        let isPoisonSuspect = "lost >= \(JobLimits.lostLeasesMax - 1)"
        selectRunning = try database.prepare(
            """
            SELECT started FROM jobs INDEXED BY jobs_due
            WHERE (state = 0 OR state = 3 OR state = 4) AND state = ? AND \(isPoisonSuspect) AND worker = ?
            ORDER BY rank, id LIMIT 1
            """)
        let ofQueue = "jobs INDEXED BY jobs_by_state WHERE queue = ?3 AND state = ?4"
        let ofType = """
            jobs INDEXED BY jobs_by_type WHERE (state = 1 OR state = 6) AND queue = ?3 AND state = ?4 AND type = ?5
            """
        selectReady = try database.prepare(JobPosition.query(for: "rank, id, \(isPoisonSuspect)", after: ofQueue))
        selectReadyOfType = try database.prepare(JobPosition.query(for: "rank, id, \(isPoisonSuspect)", after: ofType))
    }

    /// If the worker runs a suspect, returns since when. It reads all leased jobs, since suspects are rare.
    func runningSince(at worker: String) throws(DatabaseError) -> WallTime? {
        try selectRunning.bind(Int(JobState.leased.rawValue)).bind(worker).first { $0.time(0) }
    }
}

// MARK: - Reading past suspects

extension PoisonSuspects {
    /// Returns the first ready jobs that are no suspects, of one type or of all.
    func firstSound(_ max: Int, of type: String?, in queue: QueueRow) throws(DatabaseError) -> [JobPosition] {
        let line: Line = type.map { Array($0.utf8) }
        var walk = Walk(floors: floors[queue.id]?[line] ?? [:], max: max)
        while let start = walk.restart.take() {
            let select = type == nil ? selectReady : selectReadyOfType
            select.bind(start.rank).bind(start.id.rawValue).bind(queue.id.rawValue).bind(Int(JobState.ready.rawValue))
            if let type { select.bind(type) }
            let _: [Void] = try select.prefix {
                walk.visit(JobPosition($0), isPoisonSuspect: $0.int(2) == 1) ? () : nil
            }
        }

        guard walk.hasSkipped else { return walk.found }
        if floors[queue.id]?.count == Self.linesMax { floors[queue.id] = nil }
        floors[queue.id, default: [:]][line] = walk.floors
        // The worker may have been the only one that was woken for these suspects.
        if blocked.insert(queue.name).inserted { stirred.insert(queue.name) }
        return walk.found
    }

    private struct Walk {
        var floors: Floors
        let max: Int
        var found: [JobPosition] = []
        var hasSkipped = false
        /// The position after which a new query has to go on.
        var restart: JobPosition? = JobPosition(rank: 0, id: JobID(rawValue: 0))

        /// Returns false if the query has to end.
        mutating func visit(_ position: JobPosition, isPoisonSuspect: Bool) -> Bool {
            guard isPoisonSuspect else {
                found.append(position)
                return found.count < max
            }
            hasSkipped = true
            let level = JobRank.level(of: position.rank)
            if let floor = floors[level], position.precedes(floor) {
                restart = floor
                return false
            }
            if found.last.map({ JobRank.level(of: $0.rank) }) != level { floors[level] = position }
            return true
        }
    }

    /// Lowers the floors that would hide this job.
    func noteReady(_ job: JobRow) {
        guard !floors.isEmpty, !job.isPoisonSuspect, floors[job.queue] != nil else { return }
        let level = JobRank.level(of: job.rank)
        for line in [nil, Array(job.type.utf8)] as [Line] {
            guard let floor = floors[job.queue]?[line]?[level], !floor.precedes(job.position) else { continue }
            floors[job.queue]?[line]?[level] = JobPosition(rank: job.rank, id: JobID(rawValue: job.id.rawValue - 1))
        }
    }

    /// The queue has no ready job left.
    func noteEmpty(_ queue: QueueID, named name: String) {
        guard !floors.isEmpty else { return }
        floors[queue] = nil
        blocked.remove(name)
    }

    /// Call it after a rollback, which may make jobs ready again.
    func forgetFloors() { floors = [:] }
}

// MARK: - Waking workers

extension PoisonSuspects {
    /// A worker's suspect has ended, or is no suspect any more, so that worker may take another.
    func noteEnd() {
        stirred.formUnion(blocked)
        blocked = []
    }

    /// Adds all workers of the queues that have skipped suspects, since nobody knows which of them may take one.
    func widen(_ ready: [ReadyJobs]) -> [ReadyJobs] {
        guard !blocked.isEmpty || !stirred.isEmpty else { return ready }
        defer { stirred = [] }
        return ready + stirred.union(blocked.intersection(ready.map(\.queue))).sorted().map(ReadyJobs.init(anyIn:))
    }
}
