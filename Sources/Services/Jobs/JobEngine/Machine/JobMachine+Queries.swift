import Reactor

extension JobMachine {
    /// Answers a query from the current tables, including changes that are staged but not yet committed.
    func answer(_ query: JobQuery) throws(DatabaseError) -> JobAnswer {
        if machineVersion < .overrides, query.needsFinish { return .refused(.upgradePending) }
        switch query {
        case .job(let id): return try details(of: id)
        case .list(let filter, let position, let limit):
            return try list(filter, after: position, limit: min(max(limit, 1), JobLimits.rowsPerPageMax))
        case .queues:
            var all: [QueueFigures] = []
            for queueIndex in queues.rows.indices { all.append(try figuresWithHeld(queueIndex)) }
            return .queues(all.sorted { $0.name < $1.name })
        case .queue(let name):
            guard let queueIndex = queues.index(of: name) else { return .refused(.notFound) }
            return .queues([try figuresWithHeld(queueIndex)])
        // `JobStore` reads the file, once this answer shows that the copy has all that was acknowledged.
        case .filePart: return .filePart(JobFilePart())
        case .schedules(let filter): return .schedules(try automation.schedules.page(filter))
        case .timings(let revision): return .timings(try automation.schedules.timings(after: revision))
        case .key(let key, let queue): return try figures(of: key, in: queue)
        case .keys(let asked): return try answer(asked)
        case .search(let asked): return try search(asked)
        // The leader fills in what it has seen (job rule: times).
        case .runTimes(let queue): return queues.index(of: queue) == nil ? .refused(.notFound) : .runTimes([])
        case .log(let id, let start): return try log(of: id, from: start)
        case .durable(let call): return try perform(call)
        case .steps(let id): return try listSteps(of: id)
        case .suspect(let worker):
            return try poisonSuspects.runningSince(at: worker) == nil
                ? .changed(count: 0, hasMore: false) : .runsPoisonSuspect
        case .ending(let id): return try findJob(id)?.state.isSettled == false ? .hasNotEnded : .hasEnded
        case .sequences(let queue): return try sequenceOverview(of: queue)
        }
    }

    func summary(of job: JobRow) throws(DatabaseError) -> JobSummary {
        var summary = job.summary(queue: try queues.name(of: job.queue))
        if job.head.$sequence || job.extras.contains(.gated) {
            summary.sequencePosition = try sequencePosition(of: job)
        }
        if let cause = try waitCause(of: job) { summary.waitsFor = cause }
        return summary
    }

    /// Only for queries. The answers to commands are stored, and must be equal on the copies of all releases.
    private func figuresWithHeld(_ queueIndex: Int) throws(DatabaseError) -> QueueFigures {
        var figures = try figures(queueIndex)
        let row = queues.rows[queueIndex]
        if row[.held] > 0, let since = try automation.keys.oldestSerial(in: row.id) {
            figures.oldestReadyAt = min(since, figures.oldestReadyAt ?? .never)
        }
        try addSequenceFigures(of: row, to: &figures)
        try addKeyFigures(of: row, to: &figures)
        return figures
    }

    func figures(_ queueIndex: Int) throws(DatabaseError) -> QueueFigures {
        let row = queues.rows[queueIndex]
        // A copy, because the figures go to another thread and ThreadSanitizer cannot see copy-on-write at work.
        let counts = row.counts.map(\.self)
        var figures = QueueFigures(name: row.name, retention: row.retention ?? defaultRetention, counts: counts)
        figures.isPaused = row.isPaused
        if row[.ready] > 0 {
            figures.oldestReadyAt = try automation.keys.lists?.oldestReady(in: row.id)
            if figures.oldestReadyAt == nil { figures.oldestReadyAt = try tables.oldestReady(in: row.id) }
        }
        if row[.dead] > 0 {
            figures.deadRecently = try tables.count(
                .dead, in: row.id, since: time - JobLimits.recentTime, max: JobLimits.rowsPerPageMax)
        }
        figures.enqueued = UInt64(row.enqueued)
        figures.completed = UInt64(row.completed)
        figures.failed = UInt64(row.failed)
        figures.setup = automation.rules.rows[row.id]?.setup
        figures.setup?.rules.target = automation.rules[row.id]?.target?.withoutSecrets
        return figures
    }

    func details(of id: JobID) throws(DatabaseError) -> JobAnswer {
        guard let job = try findJob(id) else { return .refused(.notFound) }
        let (progress, result) = job.extras.contains(.notes) ? try notes.notes(of: id) : (nil, nil)
        var attempts = job.extras.contains(.attempts) ? try notes.attempts(of: id) : []
        if let latest = latestAttempt(of: job) { attempts.append(latest) }
        var details = JobDetails(
            summary: try summary(of: job),
            payload: try tables.payload(of: id).map(job.json) ?? Array("null".utf8),
            progress: progress, result: result, attempts: attempts.suffix(JobLimits.attemptsKeptMax))
        details.startBy = job.startBy
        details.edits = try editHistory(of: job)
        details.plan = try automation.plan(of: job)
        if job.extras.contains(.parent) { details.children = try families.counts(of: job) }
        return .job(details)
    }

    /// Returns the attempt that is recorded only in the job's own row: a running, completed or cancelled one.
    func latestAttempt(of job: JobRow) -> JobAttempt? {
        guard job.token.rawValue != 0 else { return nil }
        switch job.ending {
        case .failed, .lost, .released: return nil
        case .running, .completed, .cancelled:
            return JobAttempt(
                number: job.attempt, worker: job.worker, startedAt: job.startedAt,
                endedAt: job.ending == .running ? nil : WallTime(milliseconds: job.rank), ending: job.ending)
        }
    }
}

// MARK: - Lists

extension JobMachine {
    /// A page scans at most 1,000 rows, so a filtered page may be short even though more jobs follow.
    private func list(
        _ filter: JobFilter, after position: JobPosition?, limit: Int
    ) throws(DatabaseError) -> JobAnswer {
        let rowsMax = filter.isOneRange ? limit : JobLimits.rowsPerPageMax
        let positions = try positions(filter, after: position, max: rowsMax)
        var jobs: [JobSummary] = []
        for position in positions {
            var summary = try summary(of: try namedJob(position.id))
            if filter.key != nil { summary.keyRank = position.rank }
            if filter.admits(summary) { jobs.append(summary) }
            if jobs.count == limit { return .jobs(jobs, next: position) }
        }
        return .jobs(jobs, next: positions.count == rowsMax ? positions.last : nil)
    }

    func positions(
        _ filter: JobFilter, after position: JobPosition?, max: Int
    ) throws(DatabaseError) -> [JobPosition] {
        if let name = filter.key {
            guard let queueIndex = filter.queue.flatMap(queues.index) else { return [] }
            let key = KeyTable.Key(queue: queues.rows[queueIndex].id, name: name)
            return try automation.keys.lists?.jobs(max, of: key, in: filter.state, after: position) ?? []
        }
        if let name = filter.sequence {
            guard let queueIndex = filter.queue.flatMap(queues.index) else { return [] }
            let key = SequenceTable.Key(queue: queues.rows[queueIndex].id, name: name)
            return try sequences?.jobs(max, of: key, after: position?.rank ?? 0) ?? []
        }

        let above = filter.to.map { JobID(firstAfter: $0) } ?? JobID.highest
        let before = min(position?.id ?? above, above)
        if let tag = filter.tag {
            return try notes.tagged(tag, before: before, max: max).map { JobPosition(rank: 0, id: $0) }
        }
        guard filter.state != nil || filter.hasEndBounds else {
            let lowest = filter.from.map { $0 > .zero ? JobID(firstAfter: $0 - .milliseconds(1)) : .lowest } ?? .lowest
            guard let name = filter.queue else { return try lists.latest(max, before: before, from: lowest) }
            guard let queue = queues.index(of: name).map({ queues.rows[$0] }) else { return [] }
            return try lists.latest(max, before: before, from: lowest, in: isSmall(queue) ? queue.id : nil)
        }
        // Settled jobs are ranked by their end, and listed with the latest first.
        let start = position ?? filter.endedBefore.map { JobPosition(rank: $0.milliseconds, id: .lowest) }
        let found = try mergedPositions(filter, after: start, max: max)
        return filter.endedAfter.map { end in found.filter { $0.rank >= end.milliseconds } } ?? found
    }

    /// Whether sorting the queue's ids for each page costs less than reading the other queues' jobs between them.
    private func isSmall(_ queue: QueueRow) -> Bool {
        let count = queue.counts.reduce(0, +)
        return count <= JobLists.sortedMax && 2 * count < queues.rows.reduce(0) { $1.counts.reduce($0, +) }
    }

    /// The jobs of the filter's state, or else of all settled states, in its queue or in all.
    private func mergedPositions(
        _ filter: JobFilter, after position: JobPosition?, max: Int
    ) throws(DatabaseError) -> [JobPosition] {
        var found: [JobPosition] = []
        let rows = filter.queue.map { name in queues.index(of: name).map { [queues.rows[$0]] } ?? [] } ?? queues.rows
        for state in filter.state.map({ [$0] }) ?? JobState.allCases.filter(\.isSettled) {
            for row in rows where row[state] > 0 {
                let more = try lists.next(max, state, in: row.id, type: filter.indexedType, after: position)
                // Most queues have no job that sorts before those already found.
                if let first = more.first, found.count == max, !filter.isInOrder(first, found[max - 1]) { continue }
                found = found.isEmpty ? more : Array((found + more).sorted(by: filter.isInOrder).prefix(max))
            }
        }
        return found
    }
}

extension JobFilter {
    /// Whether the matching jobs form one contiguous range of an index in each queue.
    var isOneRange: Bool {
        guard key == nil else { return tag == nil && type == nil && from == nil && to == nil && !hasEndBounds }
        return tag == nil && sequence == nil && type == indexedType
            && (state == nil && !hasEndBounds ? queue == nil : from == nil && to == nil)
    }

    /// The type, if `jobs_by_type` covers the state.
    fileprivate var indexedType: String? { state == .ready || state == .dead ? type : nil }

    func admits(_ job: JobSummary) -> Bool {
        (queue == nil || queue == job.queue) && (state == nil || state == job.state)
            && (type == nil || type == job.type) && (tag.map(job.tags.contains) ?? true)
            && (from.map { job.enqueuedAt >= $0 } ?? true) && (to.map { job.enqueuedAt <= $0 } ?? true)
            && (!hasEndBounds || hasEndedInPeriod(job))
    }

    private func hasEndedInPeriod(_ job: JobSummary) -> Bool {
        job.state.isSettled && job.stateAt >= endedAfter ?? .zero && job.stateAt < endedBefore ?? .never
    }
}
