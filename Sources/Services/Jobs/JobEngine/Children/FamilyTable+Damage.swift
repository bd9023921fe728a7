import Reactor

// Checks the two tables against the jobs, and mends them in a salvage.
extension FamilyTable {
    private static let childIDs = "SELECT id FROM jobs WHERE extras & \(JobRow.Extras.child.rawValue)"
    private static let parentIDs = "SELECT id FROM jobs WHERE extras & \(JobRow.Extras.parent.rawValue)"

    func isSound() throws(DatabaseError) -> Bool {
        let strays = """
            \(Self.childIDs) AND id NOT IN (SELECT job FROM children)
            UNION ALL SELECT job FROM children WHERE job NOT IN (\(Self.childIDs))
            UNION ALL SELECT job FROM families WHERE job NOT IN (\(Self.parentIDs))
            """
        guard try database.prepare(strays).first({ _ in true }) == nil else { return false }
        return try corrections().isEmpty
    }

    /// Fills the empty table `children` from the jobs' tags, and corrects the counts. Returns whether any were wrong.
    func repair(_ tables: JobTables) throws(DatabaseError) -> Bool {
        try database.execute("DELETE FROM families WHERE job NOT IN (\(Self.parentIDs))")
        for id in try database.prepare(Self.childIDs).all({ JobID(rawValue: $0.uint(0)) }) {
            guard var job = try tables.job(id) else { continue }
            if let parent = job.head.tags.last.flatMap(JobID.init(parentTag:)) {
                try addChild(id, of: parent)
            } else {
                job.extras.remove(.child)
                try tables.update(job)
            }
        }

        let corrections = try corrections()
        for (id, counts) in corrections {
            try set(counts, of: id)
            // No child is left to wake the parent, so it becomes due and looks for itself.
            guard counts.unfinished == 0, var job = try tables.job(id), job.isParked else { continue }
            job.rank = job.startedAt.milliseconds
            try tables.update(job)
        }
        return !corrections.isEmpty
    }

    /// The right counts of each parent whose row disagrees with its children. A lost child counts as dead.
    private func corrections() throws(DatabaseError) -> [(parent: JobID, counts: ChildCounts)] {
        var present: [UInt64: ChildCounts] = [:]
        let groups = try database.prepare(
            "SELECT parent, state, count(*) FROM children JOIN jobs ON id = job GROUP BY parent, state")
        for (parent, number, count) in try groups.all({ ($0.uint(0), UInt8(clamping: $0.int(1)), $0.int(2)) }) {
            if let state = JobState(rawValue: number) { present[parent, default: ChildCounts()][state] += count }
        }

        let select = try database.prepare(
            "SELECT id, unfinished, completed, dead, cancelled FROM (\(Self.parentIDs)) LEFT JOIN families ON job = id")
        return try select.all { ($0.uint(0), $0.isNull(1) ? nil : ChildCounts($0)) }.compactMap { parent, stored in
            var counts = present[parent] ?? ChildCounts()
            if let stored {
                for state in [JobState.completed, .dead, .cancelled] {
                    counts[state] = max(counts[state], stored[state])
                }
                let lost = max(0, stored.unfinished - counts.unfinished)
                counts.dead = min(counts.dead + lost, Int(StoredNumber.counts.upperBound) - 1)
            }
            return counts == stored ? nil : (JobID(rawValue: parent), counts)
        }
    }
}
