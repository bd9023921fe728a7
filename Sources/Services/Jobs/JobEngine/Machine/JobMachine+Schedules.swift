import Reactor

extension JobMachine {
    func change(_ request: ScheduleRequest, _ table: ScheduleTable) throws(DatabaseFault) -> JobAnswer {
        let row = try table.row(request.name)
        switch (request.change, row) {
        case (.put(let schedule, let isPaused, let rules), _):
            if row == nil, try table.count >= JobLimits.schedulesMax { return .refused(.tooManySchedules) }
            guard let queueIndex = try findOrAddQueue(request.name.queue) else { return .refused(.tooManyQueues) }
            try adopt(rules, for: queueIndex)
            let details = ScheduleDetails(
                name: request.name, schedule: schedule, isPaused: isPaused ?? row?.details.isPaused ?? false,
                createdAt: row?.details.createdAt ?? request.now, lastTick: row?.details.lastTick)
            return try replace(row, with: details, at: request.now, table)
        case (.setPaused(let isPaused), let row?):
            var details = row.details
            details.isPaused = isPaused
            return try replace(row, with: details, at: request.now, table)
        case (.run, let row?):
            beginChange()
            return try enqueueJob(of: row.details, tick: nil).map { .enqueued([$0]) } ?? .refused(.tooManyQueues)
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
    ) throws(DatabaseFault) -> JobAnswer {
        guard details != row?.details else { return .schedules([details]) }
        let revision = beginChange()
        let timing = row?.timing
        let goesOn =
            timing?.cron == details.schedule.cron && timing?.zone == details.schedule.zone && timing?.isPaused == false
        try table.save(
            details, number: timing?.number ?? revision, revision: revision, last: (goesOn ? timing?.last : nil) ?? now)
        return .schedules([details])
    }

    /// Answers with the schedules as they are afterwards.
    func fire(_ firings: [Firing], _ table: ScheduleTable) throws(DatabaseFault) -> JobAnswer {
        var timings: [ScheduleTiming] = []
        for firing in firings {
            guard var row = try table.row(firing.number) else { continue }
            if row.timing.revision == firing.revision, row.timing.last == firing.last {
                beginChange()
                try table.note(firing)
                row.timing.last = firing.through
                if let tick = firing.tick { _ = try enqueueJob(of: row.details, tick: tick) }
            }
            timings.append(row.timing)
        }
        return .timings(timings)
    }

    /// Tags the job with its schedule and tick. Those tags serve as the schedule's history.
    private func enqueueJob(of details: ScheduleDetails, tick: WallTime?) throws(DatabaseFault) -> Enqueued? {
        guard let queueIndex = try findOrAddQueue(details.name.queue) else { return nil }
        var job = details.schedule.job
        job.tags.append("schedule:\(details.name.id)")
        if let tick {
            // A tick that is fired late has used up some of its time.
            job.expiresIn = job.expiresIn.map { $0 - min($0, time.since(min(tick, time))) }
            let text = Timestamp(tick).rfc3339
            job.tags.append("tick:" + String(decoding: Array(span: text.span), as: UTF8.self))
        }
        return try enqueue(job, queueIndex, queues.rows[queueIndex].id)
    }
}
