import Cluster
import Host
import JobEngine
import Reactor
import Web

extension JobExchange {
    /// Returns the schedule named in the path. If it is invalid or forbidden, responds with an error and returns nil.
    func scheduleInPath() -> ScheduleName? {
        guard let queue = queueInPath() else { return nil }
        if let id = secondInPath, id.utf8.count <= ScheduleName.idBytesMax, JobName.isQueue(id) {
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

    /// For a schedule that does not exist yet: a queue in which the caller can see one with its id and job type.
    /// Partitions that do not answer soon are skipped.
    func otherQueue(doubling name: ScheduleName, type: String) async throws -> String? {
        let own = try await ask(
            .schedules(ScheduleFilter(queue: name.queue, id: name.id)), in: jobs.partition(of: name.queue))
        guard own == .schedules([]) else { return nil }
        var filter = ScheduleFilter(id: name.id)
        while true {
            let replies = await jobs.ask(jobs.partitions.map { (.schedules(filter), $0) }, time: time / 4)
            let page = Self.merge(replies, limit: filter.limit)
            let double = page.first { $0.name != name && $0.schedule.job.type == type && permits($0.name.queue) }
            guard double == nil, page.count == filter.limit else { return double?.name.queue }
            filter.after = page.last?.name
        }
    }

    func requireZone(_ name: String, member: String) async throws {
        if await jobs.zones([name]).isEmpty { throw Problem(member: member, ZoneRules.unknown) }
    }

    /// Keeps reading until the page is full of permitted schedules, because the cursor reveals the last one's name.
    func permittedSchedules(_ asked: ScheduleFilter) async throws -> ([ScheduleDetails], MissingPartitions) {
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
        let replies = await askEach(.schedules(filter), of: partitions)
        var missing = MissingPartitions()
        for (partition, reply) in zip(partitions, replies) where reply.schedules == nil {
            missing.add(partition, reply)
        }
        if missing.count == partitions.count { throw missing.problem }
        return (Self.merge(replies, limit: filter.limit), missing)
    }

    private static func merge(_ replies: [JobReply], limit: Int) -> [ScheduleDetails] {
        Array(replies.flatMap { $0.schedules ?? [] }.sorted { $0.name < $1.name }.prefix(limit))
    }
}

extension JobReply {
    fileprivate var schedules: [ScheduleDetails]? { if case .answer(.schedules(let all)) = self { all } else { nil } }
}
