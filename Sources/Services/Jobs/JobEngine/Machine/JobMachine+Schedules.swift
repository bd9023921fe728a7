import Reactor

extension JobMachine {
    private static let tickPrefix = "tick:"

    func change(_ request: ScheduleRequest, _ table: ScheduleTable) throws(DatabaseError) -> JobAnswer {
        let row = try table.row(request.name)
        switch (request.change, row) {
        case (.put(let schedule, let isPaused, let queueRules), _):
            guard machineVersion >= .gates || !schedule.isGatedBesideLimit else { return .refused(.upgradePending) }
            if row == nil, try table.count >= JobLimits.schedulesMax { return .refused(.tooManySchedules) }
            guard let queueIndex = try findOrAddQueue(request.name.queue) else { return .refused(.tooManyQueues) }
            try adopt(queueRules, for: queueIndex)
            let details = ScheduleDetails(
                name: request.name, schedule: schedule, isPaused: isPaused ?? row?.details.isPaused ?? false,
                createdAt: row?.details.createdAt ?? request.now, lastTick: row?.details.lastTick,
                storedAt: machineVersion >= .gates ? request.now : nil, joinedTicks: row?.details.joinedTicks ?? 0)
            return try replace(row, with: details, at: request.now, table)
        case (.setPaused(let isPaused), let row?):
            var details = row.details
            details.isPaused = isPaused
            return try replace(row, with: details, at: request.now, table)
        case (.run, let row?):
            beginChange()
            return try enqueueJob(of: row, tick: nil).map { .enqueued([$0]) } ?? .refused(.tooManyQueues)
        case (.delete, let row?):
            beginChange()
            try table.delete(row.timing.number)
            return .changed(count: 1, hasMore: false)
        case (.setPaused, nil), (.run, nil), (.delete, nil): return .refused(.notFound)
        }
    }

    /// Applications repeat their PUT at every cold start, which must not lose a tick. So `last` stays, unless the
    /// ticks themselves change or the schedule was paused.
    private func replace(
        _ row: ScheduleTable.Row?, with details: ScheduleDetails, at now: WallTime, _ table: ScheduleTable
    ) throws(DatabaseError) -> JobAnswer {
        guard details != row?.details else { return .schedules([details]) }
        let revision = beginChange()
        if let row, (row.details.schedule, row.details.isPaused) == (details.schedule, details.isPaused) {
            try table.saveCounts(of: details, number: row.timing.number)
            return .schedules([details])
        }

        let timing = row?.timing
        let goesOn =
            timing?.cron == details.schedule.cron && timing?.zone == details.schedule.zone && timing?.isPaused == false
        try table.save(
            details, number: timing?.number ?? revision, revision: revision, last: (goesOn ? timing?.last : nil) ?? now)
        return .schedules([details])
    }

    /// Answers with the schedules as they are afterwards.
    func fire(_ firings: [Firing], _ table: ScheduleTable) throws(DatabaseError) -> JobAnswer {
        var timings: [ScheduleTiming] = []
        for firing in firings {
            guard var row = try table.row(firing.number) else { continue }
            if row.timing.revision == firing.revision, row.timing.last == firing.last {
                beginChange()
                try table.note(firing)
                row.timing.last = firing.through
                if let tick = firing.tick { _ = try enqueueJob(of: row, tick: tick) }
            }
            timings.append(row.timing)
        }
        return .timings(timings)
    }

    /// Tags the job with its schedule and tick. Those tags serve as the schedule's history.
    private func enqueueJob(of row: ScheduleTable.Row, tick: WallTime?) throws(DatabaseError) -> Enqueued? {
        var details = row.details
        guard let queueIndex = try findOrAddQueue(details.name.queue) else { return nil }
        var job = details.schedule.job
        let tag = ScheduleName.tagPrefix + details.name.id
        job.tags.append(tag)
        if let tick {
            // A tick that is fired late has used up some of its time.
            job.expiresIn = job.expiresIn.map { $0 - min($0, time.since(min(tick, time))) }
            let text = Timestamp(tick).rfc3339
            job.tags.append(Self.tickPrefix + String(decoding: Array(span: text.span), as: UTF8.self))
        }
        let queue = queues.rows[queueIndex].id
        guard machineVersion >= .gates, !details.schedule.mayOverlap else { return try enqueue(job, queueIndex, queue) }

        try handOver(.serial(schedule: details.name.id, type: job.type), in: queue)
        job.plan = job.plan?.withoutSerialKey
        if let duplicate = try giveToHolder(job, in: queue) { return duplicate }
        let key = SequenceTable.Key(queue: queue, name: JobRow.sequenceName(ofType: job.type, scheduleTag: tag))
        guard tick != nil, var waiting = try joinableTick(of: key) else {
            return try add(job, queueIndex, queue, isGated: true)
        }
        try join(job, to: &waiting)
        details.joinedTicks += 1
        try automation.schedules.saveCounts(of: details, number: row.timing.number)
        return Enqueued(id: waiting.id, isDuplicate: true)
    }

    /// A tick that is due, and waits behind a job that has started (job rule: coalesced ticks). It is the last in line,
    /// or else the first, because with a delay beyond the schedule's period the last is never due.
    private func joinableTick(of key: SequenceTable.Key) throws(DatabaseError) -> JobRow? {
        guard let front = try sequences?.jobs(2, of: key), front.count == 2, let last = try sequences?.lastJob(of: key),
            try namedJob(front[0].id).token.rawValue != 0
        else { return nil }
        return [try namedJob(last), try namedJob(front[1].id)].first { job in
            job.extras.contains(.behind) && !job.hasStarted && job.stateAt <= time
                && job.head.tags.last?.utf8.starts(with: Self.tickPrefix.utf8) == true
        }
    }

    private func join(_ tick: NewJob, to job: inout JobRow) throws(DatabaseError) {
        var tick = tick
        tick.tags = tick.tags.dropLast() + job.head.tags.suffix(1)
        try releaseKey(of: &job)
        try replaceOptions(of: &job, with: tick)
        if let unique = tick.unique {
            try keys.hold(unique, for: job, at: time)
            job.extras.insert(.key)
        }
        try replacePayload(of: &job, with: tick, due: dueTime(of: tick.start))
    }
}
