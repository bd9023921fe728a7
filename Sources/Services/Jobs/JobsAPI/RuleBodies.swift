import Host
import JobEngine
import Reactor
import Web

// Limits, follow-ups and the rules of queues, in requests and in answers.

extension JobLimit {
    static let concurrencyShape = JSONShape<Int>.integer(in: 1...JobLimits.concurrencyMax)

    static let rateShape = JSONShape<JobRate>.object { fields in
        let count = fields.required("count", .integer(in: 1...JobLimits.rateMax))
        let per = fields.required("per", .duration(in: JobRanges.ratePeriod))
        return count.flatMap { count in per.map { JobRate(count: count, per: $0) } }
    }

    func write(to json: inout JSONWriter) {
        if let concurrency { json.member("concurrency", concurrency) }
        guard let rate else { return }
        json.object("rate") { json in
            json.member("count", rate.count)
            json.member("per", duration: rate.per)
        }
    }
}

extension JobPlan {
    private static let limitShape = JSONShape<KeyLimit>.object { fields in
        let key = fields.required("key", .jobName)
        let limit = JobLimit(
            concurrency: fields.optional("concurrency", JobLimit.concurrencyShape),
            rate: fields.optional("rate", JobLimit.rateShape))
        if limit == JobLimit() { fields.addError("key", "give concurrency, rate or both for this key") }
        let cost = fields.optional("cost", .integer(in: 0...JobLimits.rateMax)) ?? 1
        if let count = limit.rate?.count, cost > count {
            fields.addError(
                "cost", "\(cost) is more than the whole rate of \(count): lower the cost, or raise the rate")
        }
        return key.map { KeyLimit(key: $0, limit, cost: cost) }
    }

    private static let followUp = JSONShape<NewJob>.object { JobBody.readJob(&$0, as: .followUp) }

    /// Returns nil if the job has neither a limit nor follow-ups.
    static func read(_ fields: inout JSONFields, mayFollow: Bool) -> JobPlan? {
        var plan = JobPlan()
        plan.limit = fields.optional("limit", limitShape)
        let completed = fields.optional("onComplete", followUp)
        let dead = fields.optional("onDead", followUp)
        guard completed != nil || dead != nil else { return plan.limit == nil ? nil : plan }
        plan.followUps = [completed.map { FollowUp(on: .completed, $0) }, dead.map { FollowUp(on: .dead, $0) }]
            .compactMap(\.self)
        let name = completed == nil ? "onDead" : "onComplete"
        if !mayFollow {
            fields.addError(name, "a follow-up cannot have follow-ups: enqueue the next job in its handler")
        } else if plan.bytes.count > JobLimits.planBytesMax {
            fields.addError(name, "follow-ups may take \(ByteSize.render(JobLimits.planBytesMax)) together")
        }
        return plan
    }

    /// Leaves out QStash messages, because their targets are secret.
    func write(to json: inout JSONWriter) {
        if let limit, !limit.isSerial {
            json.object("limit") { json in
                json.member("key", limit.key)
                limit.limit.write(to: &json)
                if limit.cost != 1 { json.member("cost", limit.cost) }
            }
        }
        for followUp in followUps where followUp.job.plan?.message == nil {
            json.object(followUp.trigger == .dead ? "onDead" : "onComplete", followUp.job.write)
        }
    }
}

extension NewJob {
    /// Writes a job that has not been enqueued yet: a follow-up or a schedule's job.
    func write(to json: inout JSONWriter) {
        json.member("type", type)
        json.member("payload", json: plan.shown(payload))
        json.member("priority", Int(priority))
        json.member("maxAttempts", Int(attemptsMax))
        json.member("timeout", duration: timeout)
        // Otherwise the default would become a time limit for workers, if it were sent back in a PUT.
        if !hasOwnTimeout, timeout == Self.timeoutDefault { json.member("defaultTimeout", true) }
        switch start {
        case .now: break
        case .after(let delay): json.member("delay", duration: delay)
        case .at(let time): json.member("runAt", time: time)
        }
        if let expiresIn { json.member("expiresIn", duration: expiresIn) }
        json.object("backoff", backoff.write)
        if let unique { json.object("unique", unique.write) }
        json.member("tags", texts: JobTrace.split(tags).tags)
        plan?.write(to: &json)
    }
}

extension Backoff {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("kind", "\(kind)")
        json.member("base", duration: base)
        json.member("max", duration: max)
        json.key("jitter")
        json.double(Double(jitter) / 1_000)
    }
}

extension UniqueKey {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("key", key)
        switch until {
        case .started, .debounced, .replaced: json.member("until", "started")
        case .finished: json.member("until", "finished")
        case .window(let time):
            json.member("until", "window")
            json.member("window", duration: time)
        }
    }
}

extension JobPlan? {
    func shown(_ payload: [UInt8]) -> [UInt8] {
        self?.message?.isRedacted == true ? Array(#""REDACTED""#.utf8) : payload
    }
}

extension RulesChange {
    /// Error messages never quote the URL or a header's value.
    private static let target = JSONShape<PushTarget>.object { fields in
        let text = fields.required("url", .string)
        let headers = fields.optional("headers", headers) ?? []
        guard let text else { return nil }
        guard let url = HTTPURL(text) else {
            fields.addError("url", #"expected a URL such as "https://example.com/api/jobs", without spaces"#)
            return nil
        }
        return PushTarget(url: text, origin: url.origin, headers: headers)
    }

    private static let headers = JSONShape<[PushTarget.Header]> { value, errors in
        guard var members = value.members else {
            errors.add(.wrongType, at: value, "expected an object of names and values, got \(value.kind.phrase)")
            return nil
        }
        var headers: [PushTarget.Header] = []
        while let member = members.next() {
            guard let text = JSONShape<String>.string.read(member.value, errors) else { continue }
            headers.append(PushTarget.Header(member.name.string ?? "", text))
            if let reason = headers.last.flatMap(PushTarget.objection) {
                errors.add(.invalidValue, at: member.value, reason)
            }
        }
        if headers.count > JobLimits.headersMax { errors.add(.outOfRange, at: value, "expected at most 100 headers") }
        return headers
    }

    /// A member that is null removes its setting.
    static func read(_ fields: inout JSONFields) -> RulesChange {
        var change = RulesChange()
        change.values.limit.concurrency = change.readMember(
            .concurrency, "concurrency", JobLimit.concurrencyShape, &fields)
        change.values.limit.rate = change.readMember(.rate, "rate", JobLimit.rateShape, &fields)
        change.values.isOrdered = change.readMember(.order, "ordered", .boolean, &fields) ?? false
        change.values.target = change.readMember(.target, "push", target, &fields)
        change.values.breaker = change.readMember(.breaker, "breaker", .jobName, &fields)
        return change
    }

    private mutating func readMember<Value>(
        _ member: Member, _ name: String, _ shape: JSONShape<Value>, _ fields: inout JSONFields
    ) -> Value? {
        let errors = fields.errors
        guard let value = fields.value(name) else { return nil }
        members.append(member)
        return value.isNull ? nil : shape.read(value, errors)
    }
}

extension QueueRules {
    func write(to json: inout JSONWriter) {
        effectiveLimit.write(to: &json)
        if isOrdered { json.member("ordered", true) }
        if let breaker { json.member("breaker", breaker) }
        guard isPushed else { return }
        json.object("push") { json in
            json.member("origin", orNull: target?.origin)
            json.member("headers", texts: target?.headers.map(\.name) ?? [])
        }
    }
}
