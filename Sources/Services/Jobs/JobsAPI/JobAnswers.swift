import JobEngine
import Reactor
import Web

// The JSON form of jobs, leases and queues. Payloads, results and progress are returned byte for byte.

extension Enqueued {
    func write(to json: inout JSONWriter, hasDisk: Bool) {
        json.member("id", id.description)
        if isDuplicate {
            json.member("duplicate", true)
        } else {
            json.member("copies", hasDisk ? copies : 0)
        }
    }
}

extension LeasedJob {
    private static let offers = Array(#"["log","refund"]"#.utf8)

    /// A push has no `expiresAt`, because the node extends its lease.
    func write(to json: inout JSONWriter, withExpiry: Bool = true) {
        json.object { json in
            json.member("id", id.description)
            json.member("queue", queue)
            json.member("type", type)
            json.member("payload", json: payload)
            json.member("attempt", Int(attempt))
            json.member("maxAttempts", Int(attemptsMax))
            json.member("token", token.text)
            if withExpiry { json.member("expiresAt", time: expiresAt) }
            json.member("enqueuedAt", time: enqueuedAt)
            json.member("priority", Int(priority))
            if let key = terms.limitKey { json.member("limitKey", key) }
            if let timeout = terms.timeout { json.member("timeout", duration: timeout) }
            if terms.hasOffers {
                json.member("accepts", json: Self.offers)
                json.member("resultMax", JobLimits.resultBytesMax)
            }
            let (trace, tags) = JobTrace.split(tags)
            json.member("tags", texts: tags)
            trace?.write(to: &json)
        }
    }
}

extension JobSummary {
    func write(to json: inout JSONWriter) {
        json.member("id", id.description)
        json.member("queue", queue)
        json.member("type", type)
        json.member("state", state.word)
        json.member("priority", Int(priority))
        json.member("attempt", Int(attempt))
        json.member("maxAttempts", Int(attemptsMax))
        json.member("enqueuedAt", time: enqueuedAt)
        json.member(timeName, time: shownAt)
        if cause == .expired { json.member("expired", true) }
        if cause == .replaced { json.member("replaced", true) }
        sequencePosition?.write(to: &json)
        if let waitsFor {
            json.object("waitsFor") { json in
                json.member("kind", "\(waitsFor.kind)")
                if !waitsFor.name.isEmpty { json.member("name", waitsFor.name) }
            }
        }
        json.member("tags", texts: JobTrace.split(tags).tags)
    }

    /// The JSON name for `stateAt`, whose meaning depends on the state.
    private var timeName: String {
        switch state {
        case .scheduled, .retrying: "runAt"
        case .leased: "expiresAt"
        case .ready, .held: "readyAt"
        case .completed, .dead, .cancelled: "finishedAt"
        }
    }
}

extension FoundJob {
    func writeLastError(to json: inout JSONWriter) {
        guard let lastError else { return json.nullMember("lastError") }
        json.object("lastError") { json in
            json.member("class", lastError.kind)
            json.member("message", lastError.message)
        }
    }
}

extension RunTimes {
    func write(to json: inout JSONWriter) {
        json.member("type", type)
        json.member("count", count)
        json.member("median", duration: median)
        json.member("p95", duration: p95)
        json.member("longest", duration: longest)
    }
}

extension JobDetails {
    func write(to json: inout JSONWriter) {
        summary.write(to: &json)
        JobTrace.split(summary.tags).trace?.write(to: &json)
        json.member("payload", json: plan.shown(payload))
        edits?.write(to: &json)
        plan?.write(to: &json)
        if let startBy { json.member("startBy", time: startBy) }
        if plan?.limit?.isSerial == true || summary.sequencePosition?.isImplicit == true {
            json.member("oneAtATime", true)
        }
        if isExpired, summary.cause == nil { json.member("expired", true) }
        if let progress { json.member("progress", json: progress) }
        if let result { json.member("result", json: result) }
        if let children {
            json.object("children") { json in
                json.member("unfinished", children.unfinished)
                json.member("completed", children.completed)
                json.member("dead", children.dead)
                json.member("cancelled", children.cancelled)
            }
        }
        json.array("attempts") { json in for attempt in attempts { attempt.write(to: &json) } }
    }
}

extension EditHistory {
    func write(to json: inout JSONWriter) {
        json.member("edits", count)
        json.member("editedAt", time: lastAt)
    }
}

extension JobAttempt {
    fileprivate func write(to json: inout JSONWriter) {
        json.object { json in
            json.member("number", Int(number))
            json.member("outcome", "\(ending)")
            if !worker.isEmpty { json.member("worker", worker) }
            json.member("startedAt", time: startedAt)
            if let endedAt { json.member("endedAt", time: endedAt) }
            guard let error else { return }
            json.object("error") { json in
                json.member("class", error.kind)
                json.member("message", error.message)
                json.member("detail", error.detail)
            }
        }
    }
}

extension QueueFigures {
    func write(to json: inout JSONWriter, now: WallTime) {
        json.member("name", name)
        json.member("paused", isPaused)
        setup?.rules.write(to: &json)
        json.object("counts") { json in
            for state in JobState.allCases { json.member(state.word, count(of: state)) }
        }
        if let hasUnpausedHeld { json.member("unpausedHeld", hasUnpausedHeld) }
        if let oldestReadyAt {
            json.member("oldestAge", duration: now.since(oldestReadyAt))
        } else {
            json.nullMember("oldestAge")
        }
        json.object("totals") { json in
            json.member("enqueued", number: enqueued)
            json.member("completed", number: completed)
            json.member("failed", number: failed)
        }
        json.object("retention") { json in
            json.member("count", retention.count)
            json.member("age", duration: retention.age)
            json.member("bytes", retention.bytes)
        }
    }
}
