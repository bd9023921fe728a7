import JobEngine
import Reactor
import Web

// QStash's schedule ids are cluster-wide, while Tribe's are per queue. So finding an id means asking every partition.
extension QStashRequest {
    func putSchedule(to destination: String) async throws -> Answer {
        let options = QStashOptions(headers)
        var draft = try draft(to: destination, queue: options["Queue-Name"], headers, body)
        guard draft.job.payload.count <= JobLimits.planBytesMax else {
            throw Problem(.payloadTooLarge, "As JSON text, the body of a schedule may have 64 KiB.")
        }

        // Drop the unique key and any fixed start time: either would let only the first tick through.
        draft.job.unique = nil
        if case .at = draft.job.start { draft.job.start = .now }
        let schedule = try Self.schedule(options["Cron"] ?? "", draft.job)
        var random = SystemRandom()
        let id = try options["Schedule-Id"].map { try QStashName.checked($0, "schedule") } ?? "scd_\(random.next())"
        try await call.requireZone(schedule.zone, member: "Upstash-Cron")
        try await checkDeliverable([draft])

        let former = try await schedules(id: id).filter { $0.name.queue != draft.queue }
        let change = ScheduleRequest.Change.put(schedule, isPaused: nil, rules: QStashName.rules(of: draft.queue))
        _ = try await call.change(ScheduleName(queue: draft.queue, id: id), change)
        for details in former { _ = try await call.change(details.name, .delete) }
        return Self.object { $0.member("scheduleId", id) }
    }

    private static let zonePrefix = "CRON_TZ="

    private static func schedule(_ text: String, _ job: NewJob) throws -> Schedule {
        do throws(CronSpelling.Failure) {
            let spelling = try CronSpelling(text, zone: nil)
            return Schedule(cron: spelling.text, zone: spelling.zone, job: job)
        } catch {
            throw Problem.invalid("Upstash-Cron is wrong \(error).")
        }
    }

    /// Returns the QStash schedules that the caller may see, filtered by `id` if it is given.
    private func schedules(id: String?) async throws -> [ScheduleDetails] {
        var all: [ScheduleDetails] = []
        var filter = ScheduleFilter(id: id)
        while call.exchange.isAnswerable {
            let (page, missing) = try await call.schedules(filter)
            guard missing.count == 0 else { throw missing.problem }
            all += page.filter { $0.schedule.job.plan?.message != nil && call.permits($0.name.queue) }
            guard all.reduce(0, { $0 + $1.schedule.job.payload.count }) <= Self.listBytesMax else {
                throw Problem(.answerTooLarge, "There are too many schedules for one answer: use GET /v1/schedules.")
            }
            guard page.count == filter.limit else { return all }
            filter.after = page.last?.name
        }
        throw Problem(.deadline, "The request timed out.")
    }

    private static let listBytesMax = 64 << 20

    private func schedule(_ id: String) async throws -> ScheduleDetails {
        guard let details = try await schedules(id: id).first else { throw Problem.noSuchSchedule }
        return details
    }

    func changeSchedule(_ id: String, _ change: ScheduleRequest.Change) async throws -> Answer {
        _ = try await call.change(try await schedule(id).name, change)
        return Self.done
    }

    func getSchedule(_ id: String) async throws -> Answer {
        let details = try await schedule(id)
        let zones = await call.jobs.zones([details.schedule.zone])
        let runs = await latestRuns(of: [details])
        return Self.object { write(details, zones, latest: runs[details.name], to: &$0) }
    }

    func listSchedules() async throws -> Answer {
        let all = try await schedules(id: nil)
        let zones = await call.jobs.zones(Set(all.map(\.schedule.zone)))
        let runs = await latestRuns(of: all)
        return Self.list(all) { write($0, zones, latest: runs[$0.name], to: &$1) }
    }

    /// The schedules whose latest messages are asked for at once.
    private static let runsBatchMax = 100

    /// The newest message of each schedule, as far as half of the request's time allows: a list may have thousands.
    private func latestRuns(of schedules: [ScheduleDetails]) async -> [ScheduleName: JobSummary] {
        let loop = call.exchange.loop
        let end = arrivedAt + call.time / 2
        var runs: [ScheduleName: JobSummary] = [:]
        var rest = schedules.map(\.name)[...]
        while !rest.isEmpty, loop.monotonicNow < end, call.exchange.isAnswerable {
            let names = rest.prefix(Self.runsBatchMax)
            rest = rest.dropFirst(names.count)
            let queries = names.map { name in
                var filter = JobFilter()
                filter.queue = name.queue
                filter.tag = QStashName.schedule + name.id
                return (JobQuery.list(filter, after: nil, limit: 1), call.jobs.partition(of: name.queue))
            }
            for (name, reply) in zip(names, await call.jobs.ask(queries, time: end.since(loop.monotonicNow))) {
                if case .answer(.jobs(let jobs, _)) = reply { runs[name] = jobs.first }
            }
        }
        return runs
    }

    private func write(
        _ details: ScheduleDetails, _ zones: [String: ZoneRules], latest: JobSummary?, to json: inout JSONWriter
    ) {
        let schedule = details.schedule
        let job = details.schedule.job
        json.member("scheduleId", details.name.id)
        json.member("destination", job.plan?.message?.target.url ?? "")
        json.member(
            "cron", (schedule.zone == ZoneRules.utcName ? "" : "\(Self.zonePrefix)\(schedule.zone) ") + schedule.cron)
        json.member("createdAt", number: details.createdAt.milliseconds)
        json.member("retries", Int(job.attemptsMax) - 1)
        json.member("isPaused", details.isPaused)
        if case .after(let delay) = job.start { json.member("delay", number: delay.wholeSeconds) }
        if let last = details.lastTick { json.member("lastScheduleTime", number: last.milliseconds) }
        if let latest {
            let state = latest.state == .completed ? "SUCCESS" : latest.state.isSettled ? "FAIL" : "IN_PROGRESS"
            json.object("lastScheduleStates") { json in
                json.key(QStashName.text(of: latest.id))
                json.string(state)
            }
        }
        if let next = details.ticks(1, after: call.exchange.loop.now, zones).first {
            json.member("nextScheduleTime", number: next.milliseconds)
        }
        job.plan?.writeBody(job.payload, to: &json)
        job.plan?.writeOptions(queue: details.name.queue, tags: job.tags, to: &json)
    }
}
