import JobEngine
import Reactor
import Web

// Limit keys and their overrides, in requests and in answers.

extension KeyChange.Member {
    var name: String {
        switch self {
        case .concurrency: "concurrency"
        case .rate: "rate"
        case .pause: "paused"
        }
    }
}

extension KeyChange {
    /// This change with the members of a body.
    func reading(_ fields: inout JSONFields) -> KeyChange? {
        var change = self
        let concurrency = change.read(.concurrency, JobLimit.concurrencyShape, &fields)
        let rate = change.read(.rate, JobLimit.rateShape, &fields)
        let isPaused = change.read(.pause, .boolean, &fields)
        change.limit = JobLimit(concurrency: concurrency, rate: rate)
        change.isPaused = isPaused ?? false
        return change
    }

    private mutating func read<Value>(_ member: Member, _ shape: JSONShape<Value>, _ fields: inout JSONFields) -> Value?
    {
        let errors = fields.errors
        guard let value = fields.value(member.name) else { return nil }
        members.append(member)
        return value.isNull ? nil : shape.read(value, errors)
    }
}

extension KeyDetails {
    func write(to json: inout JSONWriter, now: WallTime) {
        json.member("key", name)
        limit.write(to: &json)
        json.member("paused", override?.isPaused == true)
        json.object("fromJobs", own.write)
        if let override {
            json.object("override") { json in
                override.limit.write(to: &json)
                json.member("paused", override.isPaused)
                json.member("by", override.author)
                json.member("at", time: override.changedAt)
            }
        }

        json.member("running", running)
        json.member("ready", ready)
        json.member("held", held)
        if hasMoreHeld { json.member("moreHeld", true) }
        if limit.rate != nil { json.member("spent", spent) }
        if let heldSince {
            json.member("longestWait", duration: now.since(heldSince))
        } else {
            json.nullMember("longestWait")
        }
        if let startedAt { json.member("lastStartAt", time: startedAt) }

        switch hold {
        case nil: json.nullMember("heldBy")
        case .pause: json.member("heldBy", "pause")
        case .concurrency: json.member("heldBy", "concurrency")
        case .rate(let until):
            json.member("heldBy", "rate")
            json.member("heldUntil", time: until)
        }
    }
}
