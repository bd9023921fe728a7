import Reactor

extension JobMachine {
    /// Enqueues the follow-ups of a job that has just completed, failed or died. They are part of the transaction that
    /// settles it, so each is enqueued exactly once.
    func followUp(_ job: JobRow, result: [UInt8]? = nil, error: JobError? = nil) throws(DatabaseError) {
        guard let plan = try automation.plan(of: job) else { return }
        for followUp in plan.followUps {
            let isDue =
                switch followUp.trigger {
                case .completed: job.state == .completed
                case .dead: job.state == .dead
                case .attempt: job.ending == .completed || job.ending == .failed
                }
            guard isDue else { continue }
            var new = followUp.job
            new.payload = Self.payload(new.payload, parent: job, result, error)
            new.tags.append(job.id.parentTag)
            let source = try callbackSource(of: job, plan)
            if let source { new.payload += source.suffix }
            let id = try enqueue(new, queues.index(of: job.queue), job.queue).id
            guard source != nil else { continue }
            var callback = try namedJob(id)
            callback.extras.insert(.source)
            try tables.update(callback)
        }
    }

    /// All follow-ups of a QStash message are its callbacks.
    private func callbackSource(of job: JobRow, _ plan: JobPlan) throws(DatabaseError) -> CallbackSource? {
        guard machineVersion >= .gates, plan.message != nil else { return nil }
        let summary = job.summary(queue: try queues.name(of: job.queue))
        var details = JobDetails(summary: summary, payload: try tables.payload(of: job.id) ?? [])
        details.plan = plan
        return CallbackSource(details)
    }

    /// All copies must write the same bytes, so this layout never changes.
    private static func payload(_ own: [UInt8], parent: JobRow, _ result: [UInt8]?, _ error: JobError?) -> [UInt8] {
        var json = JSONWriter(capacity: 128 + own.count + (result?.count ?? 0))
        json.object { json in
            json.key("payload")
            json.raw(own.span)
            json.object("parent") { json in
                json.member("id", parent.id.description)
                json.member("state", parent.state.word)
                json.member("attempt", Int(parent.attempt))
                guard let error else {
                    json.key("result")
                    if let result { json.raw(result.span) } else { json.null() }
                    return
                }
                json.object("error") { json in
                    json.member("class", error.kind)
                    json.member("message", error.message)
                    json.member("detail", error.detail)
                }
            }
        }
        return json.bytes
    }
}
