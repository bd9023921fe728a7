import Cluster
import Host
import JobEngine
import Reactor
import Web

/// Routes about schedules.
enum ScheduleHandlers {
    /// The number of upcoming ticks that a response lists.
    private static let nextCount = 5

    static let put: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let name = call.scheduleInPath(),
            let (schedule, isPaused) = exchange.readJSON(body, { read(&$0, id: name.id) })
        else { return }
        call.perform {
            try await call.requireZone(schedule.zone, member: "/timeZone")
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
    static let limit = QueryParameter(
        "limit", .integer(in: 1...JobLimits.schedulesPerPageMax), "Maximum number of items per page.")

    static let list: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        var asked = ScheduleFilter(queue: exchange[queue])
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
        do throws(CronSpelling.Fault) {
            spelling = try CronSpelling(exchange[cron] ?? "", zone: exchange[timeZone])
        } catch {
            return exchange.respond(invalid: [cron.fault("\(error)")])
        }

        call.perform {
            guard let zone = await call.jobs.zones([spelling.zone])[spelling.zone] else {
                throw Problem(invalid: [timeZone.fault(ZoneRules.unknown)])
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
            fields.addFault("payload", "a schedule's payload has at most \(ByteSize.render(JobLimits.planBytesMax))")
        }
        return job
    }

    private static func read(_ fields: inout JSONFields, id: String) -> (Schedule, isPaused: Bool?)? {
        let cron = fields.required("cron", .string)
        let zone = fields.optional("timeZone", .string)
        let job = fields.required("job", job)
        let misfire = fields.optional("misfire", .word as JSONShape<Misfire>)
        let isPaused = fields.optional("paused", .boolean)
        let mayOverlap = fields.optional("overlap", .boolean) ?? false
        guard let cron else { return nil }

        var spelling: CronSpelling?
        do throws(CronSpelling.Fault) {
            spelling = try CronSpelling(cron, zone: zone)
        } catch {
            fields.addFault("cron", "\(error)")
        }
        guard let job, let spelling else { return nil }
        var schedule = Schedule(cron: spelling.text, zone: spelling.zone, job: job)
        schedule.skipsMissed = misfire == .skip
        if !mayOverlap { schedule.job.limitByDefault(.serial(schedule: id, type: job.type)) }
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
        json.member("overlap", schedule.job.plan?.limit == nil)
        json.member("paused", details.isPaused)
        json.object("job", schedule.job.write)
        json.member("createdAt", time: details.createdAt)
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
    fileprivate static var unknown: String {
        let cure =
            HostFile.status(of: folder) == nil
            ? "install the package tzdata on all nodes" : #"use a name like "Europe/Brussels", with its capitals"#
        return "unknown time zone: \(cure)"
    }
}

extension Problem {
    static let noSuchSchedule = Problem(.notFound, "There is no such schedule.")
}

extension JobExchange {
    /// Returns the schedule named in the path. If it is invalid or forbidden, responds with an error and returns nil.
    fileprivate func scheduleInPath() -> ScheduleName? {
        guard let queue = queueInPath(), let match = exchange.match else { return nil }
        let head = exchange.head
        var bytes: [UInt8] = []
        if (try? PercentCoding.decode(segment: head.path.extracting(match.parameters[1]), appendingTo: &bytes)) != nil,
            bytes.count <= ScheduleName.idBytesMax, let id = String(validating: bytes, as: UTF8.self),
            JobName.isQueue(id)
        {
            return ScheduleName(queue: queue, id: id)
        }
        exchange.respond(.invalidKey, "A schedule's id has 1 to \(ScheduleName.idBytesMax) bytes of text.")
        return nil
    }

    func change(_ name: ScheduleName, _ change: ScheduleRequest.Change) async throws -> JobAnswer {
        let command = JobCommand.schedule(ScheduleRequest(name, change))
        let partition = jobs.partition(of: name.queue)
        let author = exchange.authorName
        let former = try await ask(.schedules(ScheduleFilter(queue: name.queue, id: name.id)), in: partition)
        let reply = await jobs.run([(command, partition)], time: time)[0]
        if case .answer(.refused(.notFound)) = reply { throw Problem.noSuchSchedule }
        let answer = try reply.answer

        let key = "queues/\(name.queue)/schedules/\(name.id)"
        if change == .delete {
            node.audit(key, by: author)
        } else if case .schedules(let old) = former, case .schedules(let all) = answer, let new = all.first,
            // Audit only real changes: applications resend their schedules at every start, which would flood the list.
            old.first?.schedule != new.schedule || old.first?.isPaused != new.isPaused
        {
            node.audit(key, by: author) { json in
                json.member("cron", new.schedule.cron)
                json.member("timeZone", new.schedule.zone)
                json.member("type", new.schedule.job.type)
                json.member("paused", new.isPaused)
            }
        }
        return answer
    }

    func requireZone(_ name: String, member: String) async throws {
        if await jobs.zones([name]).isEmpty { throw Problem(member: member, ZoneRules.unknown) }
    }

    /// Keeps reading until the page is full of permitted schedules, because the cursor reveals the last one's name.
    fileprivate func permittedSchedules(_ asked: ScheduleFilter) async throws -> ([ScheduleDetails], MissingPartitions)
    {
        var found: [ScheduleDetails] = []
        var missing = MissingPartitions()
        var filter = asked
        while exchange.isAnswerable {
            let (page, absent) = try await schedules(filter)
            found += page.filter { permits($0.name.queue) }
            if absent.count > missing.count { missing = absent }
            guard found.count < asked.limit, page.count == filter.limit else {
                return (Array(found.prefix(asked.limit)), missing)
            }
            filter.after = page.last?.name
            filter.limit = JobLimits.schedulesPerPageMax
        }
        throw Problem(.deadline, "The request timed out.")
    }

    /// Returns one page, merged from all partitions that could match, and the partitions that did not answer.
    func schedules(_ filter: ScheduleFilter) async throws -> ([ScheduleDetails], MissingPartitions) {
        let partitions = filter.queue.map { [jobs.partition(of: $0)] } ?? jobs.partitions
        var found: [ScheduleDetails] = []
        var missing = MissingPartitions()
        for (partition, reply) in zip(partitions, await askEach(.schedules(filter), of: partitions)) {
            switch reply {
            case .answer(.schedules(let more)): found += more
            default: missing.add(partition, reply)
            }
        }
        if missing.count == partitions.count { throw missing.problem }
        return (Array(found.sorted { $0.name < $1.name }.prefix(filter.limit)), missing)
    }
}
