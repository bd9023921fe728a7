import Reactor

// Checks the table against the jobs, and fills it anew in a salvage.
extension SequenceTable {
    private static let isListed = "extras & \(JobRow.Extras.sequence.rawValue)"
    private static let isBehind = "extras & \(JobRow.Extras.behind.rawValue)"

    /// Whether just the listed jobs have rows, and no sequence begins with a job that nothing would let in.
    func isSound() throws(DatabaseError) -> Bool {
        guard try holds?.isSound() != false, try waitingCounts?.isSound(in: database) != false else { return false }
        let held = holds == nil ? "" : "UNION ALL SELECT 1 FROM holds WHERE queue = own.queue AND key = own.key"
        let errors = try database.prepare(
            """
            SELECT 1 FROM jobs WHERE \(Self.isListed) AND id NOT IN (SELECT job FROM sequences)
            UNION ALL SELECT 1 FROM jobs WHERE \(Self.isBehind) AND NOT \(Self.isListed)
            UNION ALL SELECT 1 FROM sequences AS own LEFT JOIN jobs ON id = job AND jobs.queue = own.queue
            WHERE id IS NULL OR NOT \(Self.isListed) OR (\(Self.isBehind) AND NOT EXISTS (
                SELECT 1 FROM sequences WHERE queue = own.queue AND key = own.key AND place < own.place \(held)))
            """)
        return try errors.first { _ in true } == nil
    }

    /// Fills the empty table from the jobs, in the order of their ids. Call it before the table `keyed` is filled.
    func repair(_ tables: JobTables, _ automation: AutomationTables) throws(DatabaseError) {
        try holds?.repair()
        let select = try database.prepare(
            "SELECT id FROM jobs WHERE \(Self.isListed) OR \(Self.isBehind) ORDER BY \(Self.isBehind), id")
        var firsts: [Key: JobRow] = [:]
        var followed: Set<Key> = []
        for id in try select.all({ JobID(rawValue: $0.uint(0)) }) {
            guard var job = try tables.job(id) else { continue }
            let key = job.sequenceKey
            let isHeld = try key.flatMap { key throws(DatabaseError) in try holds?.job(holding: key) } != nil
            if key.flatMap({ firsts[$0] }) == nil, !isHeld { Self.letIn(&job, automation) }
            if key == nil { job.extras.subtract([.sequence, .gated]) } else { job.extras.insert(.sequence) }
            try tables.update(job)

            guard let key else { continue }
            guard !job.extras.contains(.gated) else {
                firsts[key] = job
                try place(implicit: job, in: key)
                continue
            }
            try append(id, to: key)
            if let first = firsts[key] {
                if followed.insert(key).inserted { try noteWait(behind: first, of: job, at: .zero) }
            } else {
                firsts[key] = job
                try noteWait(behind: job, of: nil, at: .zero)
            }
        }
        touched = TouchedKeys()
    }

    /// For a job whose predecessors are lost. The next tick makes it ready.
    private static func letIn(_ job: inout JobRow, _ automation: AutomationTables) {
        guard job.extras.contains(.behind) else { return }
        job.extras.subtract([.behind, .delayed])
        if job.state == .held { job.state = .scheduled }
        if (try? automation.plan(of: job))?.limit != nil { job.extras.insert(.limit) }
    }
}
