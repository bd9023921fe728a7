import Reactor

/// Reads a queue's keys and their jobs for operators, since version 13. These queries run on the thread that stores
/// jobs, so each reads a bounded range of an index, however many keys and jobs there are.
final class KeyLists {
    private let selectWaiting: Statement
    private let selectNamed: Statement
    private let selectOverridden: Statement
    private let selectStalled: Statement
    private let selectUnpaused: Statement
    private let selectRising: Statement
    private let selectFalling: Statement
    private let selectFront: Statement
    private let selectLine: Statement
    private let selectTurn: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return nil }
        let waiting = "FROM limits INDEXED BY limits_by_wait WHERE queue = ?1 AND held_since IS NOT NULL AND paused ="
        selectWaiting = try database.prepare(
            "SELECT held_since, key \(waiting) 0 UNION ALL SELECT held_since, key \(waiting) 1 ORDER BY 1, 2 LIMIT ?2")
        selectUnpaused = try database.prepare("SELECT 1 \(waiting) 0 LIMIT 1")
        let overridden = "SELECT key FROM overrides WHERE queue = ?1 AND key > ?2"
        selectOverridden = try database.prepare("\(overridden) ORDER BY key")
        selectNamed = try database.prepare(
            "\(overridden) UNION SELECT key FROM limits WHERE queue = ?1 AND key > ?2 ORDER BY key")
        selectStalled = try database.prepare(
            """
            SELECT key, stalled_since FROM limits INDEXED BY limits_by_stall
            WHERE queue = ? AND stalled_since IS NOT NULL ORDER BY stalled_since LIMIT 1
            """)

        let ofState = "keyed INDEXED BY keyed_by_state WHERE queue = ?3 AND key = ?4 AND state = ?5"
        selectRising = try database.prepare(JobPosition.query(for: "rank, id", after: ofState) + " LIMIT ?6")
        selectFalling = try database.prepare(
            "SELECT rank, id FROM \(ofState) AND rank = ?1 AND id < ?2 ORDER BY id DESC LIMIT ?6")

        let ready = """
            FROM jobs INDEXED BY jobs_by_state LEFT JOIN keyed USING (id)
            WHERE jobs.queue = ? AND jobs.state = \(JobState.ready.rawValue) AND jobs.rank
            """
        selectFront = try database.prepare("SELECT min(coalesce(since, started)) \(ready) = \(JobRank.front)")
        selectLine = try database.prepare(
            "SELECT jobs.rank, since \(ready) >= ? ORDER BY jobs.rank LIMIT \(JobLimits.rowsPerPageMax)")
        selectTurn = try database.prepare(
            """
            SELECT turn, since FROM keyed INDEXED BY keyed_by_turn WHERE turn IS NOT NULL AND queue = ? AND turn >= ?
            ORDER BY turn LIMIT 1
            """)
    }
}

// MARK: - Keys

extension KeyLists {
    /// The keys that have held jobs, longest wait first.
    func waiting(_ max: Int, in queue: QueueID) throws(DatabaseError) -> [String] {
        try selectWaiting.bind(queue.rawValue).bind(max).all { $0.text(1) }.filter { !KeyLimit.isSerial($0) }
    }

    /// Up to `max` keys in the order of their names. `next` is the last key that it has looked at, if more follow.
    func named(
        _ max: Int, in queue: QueueID, after last: String?, onlyOverridden: Bool, where isWanted: (String) -> Bool
    ) throws(DatabaseError) -> (names: [String], next: String?) {
        var names: [String] = []
        var latest = last
        var next: String?
        var scanned = 0
        let select = onlyOverridden ? selectOverridden : selectNamed
        let _: [Void] = try select.bind(queue.rawValue).bind(last ?? "").prefix { row in
            let name = row.text(0)
            let isMatch = !KeyLimit.isSerial(name) && isWanted(name)
            guard scanned < JobLimits.keysScannedMax, !isMatch || names.count < max else {
                next = latest ?? ""
                return nil
            }
            if isMatch { names.append(name) }
            latest = name
            scanned += 1
            return ()
        }
        return (names, next)
    }

    /// The key that has stood still for the longest time.
    func stalled(in queue: QueueID) throws(DatabaseError) -> StalledKey? {
        try selectStalled.bind(queue.rawValue).first { StalledKey(name: $0.text(0), since: $0.time(1)) }
    }

    func hasUnpausedHeld(in queue: QueueID) throws(DatabaseError) -> Bool {
        try selectUnpaused.bind(queue.rawValue).first { _ in true } ?? false
    }
}

// MARK: - Jobs

extension KeyLists {
    /// The order of the states in the list of a key's jobs. A position's rank begins with the index of its state.
    private static let states: [JobState] = [
        .leased, .ready, .held, .retrying, .scheduled, .dead, .completed, .cancelled,
    ]
    private static let rankBits: UInt64 = 56

    /// Unfinished jobs are listed in the order of their admission, and settled ones with the newest first.
    static func isInOrder(_ left: JobPosition, _ right: JobPosition) -> Bool {
        guard left.rank == right.rank else { return left.rank < right.rank }
        let isSettled = states.dropFirst(Int(left.rank >> rankBits)).first?.isSettled == true
        return isSettled ? left.id > right.id : left.id < right.id
    }

    func jobs(
        _ max: Int, of key: KeyTable.Key, in only: JobState?, after last: JobPosition?
    ) throws(DatabaseError) -> [JobPosition] {
        var found: [JobPosition] = []
        let firstIndex = last.map { Int($0.rank >> Self.rankBits) } ?? 0
        for (index, state) in Self.states.enumerated().dropFirst(firstIndex)
        where found.count < max && (only ?? state) == state {
            let start = index == firstIndex ? last : nil
            let select = state.isSettled ? selectFalling : selectRising
            select.bind((start?.rank ?? 0) & (1 << Self.rankBits - 1))
            select.bind(start?.id.rawValue ?? (state.isSettled ? UInt64(Int64.max) : 0))
            found += try select.bind(key).bind(Int(state.rawValue)).bind(max - found.count).all { row in
                JobPosition(rank: UInt64(index) << Self.rankBits | row.uint(0), id: JobID(rawValue: row.uint(1)))
            }
        }
        return found
    }

    /// Since when the queue's oldest ready job has waited, where one with a key counts from its admission. Nil if no
    /// ready job has a key.
    ///
    /// No index has just the jobs without a key, since they would all pay for it. So the oldest of them counts only if
    /// it is among the first thousand of its priority.
    func oldestReady(in queue: QueueID) throws(DatabaseError) -> WallTime? {
        guard var oldest = try earliestAdmission(in: queue) else { return nil }
        if case let front?? = try selectFront.bind(queue.rawValue).first({ $0.isNull(0) ? nil : $0.time(0) }) {
            oldest = min(oldest, front)
        }

        var from = JobRank.front.milliseconds + 1
        for _ in 0...JobLimits.priorityMax {
            var end: UInt64?
            let _: [Void] = try selectLine.bind(queue.rawValue).bind(from).prefix { row in
                let rank = row.uint(0)
                guard rank < end ?? UInt64(StoredNumber.counts.upperBound) else { return nil }
                end = JobRank.next(after: rank)
                oldest = min(oldest, row.isNull(1) ? JobRank.time(of: rank) : row.time(1))
                // Later jobs of this priority fell due after this time, and were admitted later still.
                return JobRank.time(of: rank) < oldest ? () : nil
            }
            guard let end else { break }
            from = end
        }
        return oldest
    }

    /// Turns rise with the time of admission within each priority.
    private func earliestAdmission(in queue: QueueID) throws(DatabaseError) -> WallTime? {
        var earliest: WallTime?
        var from: UInt64 = 0
        while let (turn, since) = try selectTurn.bind(queue.rawValue).bind(from).first({ ($0.uint(0), $0.time(1)) }) {
            earliest = min(since, earliest ?? .never)
            guard turn >= from, let next = TurnTable.nextWorthReading(after: turn) else { break }
            from = next
        }
        return earliest
    }
}
