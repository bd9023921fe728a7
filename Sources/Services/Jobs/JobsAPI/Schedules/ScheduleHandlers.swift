import Cluster
import Host
import JobEngine
import Reactor
import Web

/// Routes about schedules.
enum ScheduleHandlers {
    /// The number of upcoming ticks that a response lists.
    private static let nextCount = 5

    static let alsoInOtherQueues = QueryParameter(
        "alsoInOtherQueues", .boolean, "true: create it even if another queue has one with this id and job type.")

    static let put: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        let isFinished = !service.node.live.awaitsTables12
        guard let name = call.scheduleInPath(),
            let (schedule, isPaused) = exchange.readJSON(body, { read(&$0, id: name.id, isFinished: isFinished) })
        else { return }
        let mayPair = exchange[alsoInOtherQueues] == true || !isFinished
        call.perform {
            try await call.requireZone(schedule.zone, member: "/timeZone")
            if !mayPair, let queue = try await call.otherQueue(doubling: name, type: schedule.job.type) {
                let detail =
                    "The queue '\(queue)' has a schedule with this id and job type, and both would fire. Change or "
                    + "delete that one, or add ?alsoInOtherQueues=true."
                guard exchange.isAnswerable else { return }
                return exchange.respond(Problem(.conflict, detail), members: { $0.member("queue", queue) })
            }
            try await answer(call, try await call.change(name, .put(schedule, isPaused: isPaused, rules: nil)))
        }
    }

    static let get = handler { call, name in
        let filter = ScheduleFilter(queue: name.queue, id: name.id)
        try await answer(call, try await call.ask(.schedules(filter), in: call.jobs.partition(of: name.queue)))
    }

    static let pause = handler { try await answer($0, try await $0.change($1, .setPaused(true))) }
    static let resume = handler { try await answer($0, try await $0.change($1, .setPaused(false))) }

    static let run = handler { call, name in
        guard case .enqueued(let jobs) = try await call.change(name, .run), let job = jobs.first else {
            throw Problem.unexpectedAnswer
        }
        call.answer(job.status) { job.write(to: &$0, hasDisk: call.hasDisk) }
    }

    static let delete = handler { call, name in
        _ = try await call.change(name, .delete)
        if call.exchange.isAnswerable { call.exchange.respond(.noContent).finish() }
    }

    private static func handler(
        _ body: @escaping @Sendable (JobExchange, ScheduleName) async throws -> Void
    ) -> APIRoute.Handler {
        { service, exchange, _ in
            let call = JobExchange(service, exchange)
            if let name = call.scheduleInPath() { call.perform { try await body(call, name) } }
        }
    }

    private static func answer(_ call: JobExchange, _ answer: JobAnswer) async throws {
        guard case .schedules(let found) = answer else { throw Problem.unexpectedAnswer }
        guard let details = found.first else { throw Problem.noSuchSchedule }
        let zones = await call.jobs.zones([details.schedule.zone])
        call.answer { write(details, to: &$0, zones, now: call.exchange.loop.now) }
    }

    static let queue = QueryParameter("queue", .text(), "Only schedules of this queue.")
    static let id = QueryParameter("id", .text(), "Only schedules with this id.")
    static let limit = QueryParameter(
        "limit", .integer(in: 1...JobLimits.schedulesPerPageMax), "Maximum number of items per page.")

    static let list: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        var asked = ScheduleFilter(queue: exchange[queue], id: exchange[id])
        asked.limit = exchange[limit] ?? asked.limit
        let cursor = exchange[JobPaging.cursor]
        guard call.admits([asked.queue].compactMap(\.self)) else { return }
        asked.after = cursor.flatMap(ScheduleName.init(cursor:))
        guard cursor == nil || asked.after != nil else {
            return exchange.respond(.badCursor, "This cursor is not from a list of schedules.")
        }

        let filter = asked
        call.perform {
            let (page, missing) = try await call.permittedSchedules(filter)
            let zones = await call.jobs.zones(Set(page.map(\.schedule.zone)))
            call.answer { json in
                json.array("items") { json in
                    for details in page {
                        json.object { write(details, to: &$0, zones, now: exchange.loop.now) }
                    }
                }
                json.member("next", orNull: page.count == filter.limit ? page.last?.name.cursor : nil)
                missing.write(to: &json)
            }
        }
    }

    static let cron = QueryParameter("cron", .text(), "The expression.")
    static let timeZone = QueryParameter("timeZone", .text(), "Its zone; UTC by default.")

    static let next: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        let spelling: CronSpelling
        do throws(CronSpelling.Failure) {
            spelling = try CronSpelling(exchange[cron] ?? "", zone: exchange[timeZone])
        } catch {
            return exchange.respond(invalid: [cron.makeError("\(error)")])
        }

        call.perform {
            guard let zone = await call.jobs.zones([spelling.zone])[spelling.zone] else {
                throw Problem(invalid: [timeZone.makeError(ZoneRules.unknown)])
            }
            call.answer { json in
                json.member("timeZone", spelling.zone)
                write(next: spelling.cron.ticks(nextCount, after: exchange.loop.now, in: zone), to: &json)
            }
        }
    }

    // MARK: Bodies

    private enum Misfire: String, CaseIterable {
        case fireOnce = "fire_once"
        case skip
    }

    private static let job = JSONShape<NewJob>.object { fields in
        let job = JobBody.readJob(&fields, as: .scheduled)
        if (job?.payload.count ?? 0) > JobLimits.planBytesMax {
            fields.addError("payload", "a schedule's payload has at most \(ByteSize.render(JobLimits.planBytesMax))")
        }
        return job
    }

    private static func read(_ fields: inout JSONFields, id: String, isFinished: Bool) -> (Schedule, isPaused: Bool?)? {
        let cron = fields.required("cron", .string)
        let zone = fields.optional("timeZone", .string)
        let job = fields.required("job", job)
        let misfire = fields.optional("misfire", .word as JSONShape<Misfire>)
        let isPaused = fields.optional("paused", .boolean)
        let mayOverlap = fields.optional("overlap", .boolean)
        guard let cron else { return nil }

        var spelling: CronSpelling?
        do throws(CronSpelling.Failure) {
            spelling = try CronSpelling(cron, zone: zone)
        } catch {
            fields.addError("cron", "\(error)")
        }
        guard let job, let spelling else { return nil }
        var schedule = Schedule(cron: spelling.text, zone: spelling.zone, job: job)
        schedule.skipsMissed = misfire == .skip
        schedule.isGatedBesideLimit = isFinished && mayOverlap == false && job.plan?.limit != nil
        if mayOverlap != true { schedule.job.limitByDefault(.serial(schedule: id, type: job.type)) }
        return (schedule, isPaused)
    }

    private static func write(
        _ details: ScheduleDetails, to json: inout JSONWriter, _ zones: [String: ZoneRules], now: WallTime
    ) {
        let schedule = details.schedule
        json.member("id", details.name.id)
        json.member("queue", details.name.queue)
        json.member("cron", schedule.cron)
        json.member("timeZone", schedule.zone)
        json.member("misfire", (schedule.skipsMissed ? Misfire.skip : .fireOnce).rawValue)
        json.member("overlap", schedule.mayOverlap)
        json.member("paused", details.isPaused)
        json.object("job", schedule.job.write)
        json.member("createdAt", time: details.createdAt)
        if let storedAt = details.storedAt {
            json.member("storedAt", time: storedAt)
            json.member("joinedTicks", details.joinedTicks)
        }
        if let tick = details.lastTick { json.member("last", time: tick) } else { json.nullMember("last") }
        write(next: details.ticks(nextCount, after: now, zones), to: &json)
    }

    private static func write(next ticks: [WallTime], to json: inout JSONWriter) {
        json.array("next") { json in
            for tick in ticks {
                let text = Timestamp(tick).rfc3339
                json.string(utf8: text.span)
            }
        }
    }
}

extension ScheduleDetails {
    /// Returns the next `count` ticks, or none while the schedule is paused.
    func ticks(_ count: Int, after now: WallTime, _ zones: [String: ZoneRules]) -> [WallTime] {
        guard !isPaused, let zone = zones[schedule.zone], let cron = try? Cron(schedule.cron) else { return [] }
        return cron.ticks(count, after: now, in: zone)
    }
}

extension ScheduleName {
    /// Short enough for `schedule:ID` to be a valid tag.
    static let idBytesMax = 256

    /// Names have no control characters, so a line feed is a safe separator.
    fileprivate var cursor: String { String(decoding: Hex.encode("\(id)\n\(queue)".utf8.span), as: UTF8.self) }

    fileprivate init?(cursor: [UInt8]) {
        guard let parts = Hex.decode(cursor.span)?.split(separator: 0x0A), parts.count == 2 else { return nil }
        self.init(queue: String(decoding: parts[1], as: UTF8.self), id: String(decoding: parts[0], as: UTF8.self))
    }
}

extension ZoneRules {
    static var unknown: String {
        let cure =
            HostFile.status(of: folder) == nil
            ? "install the package tzdata on all nodes" : #"use a name like "Europe/Brussels", with its capitals"#
        return "unknown time zone: \(cure)"
    }
}

extension Problem {
    static let noSuchSchedule = Problem(.notFound, "There is no such schedule.")
}
