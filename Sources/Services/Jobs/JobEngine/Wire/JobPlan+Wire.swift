import Cluster
import Reactor

// The fields of plans and rules, in entries, answers and tables alike.

extension JobPlan {
    /// Comes first, with the cost. Other plans begin with a flag, and keep their layout.
    private static let costMark: UInt8 = 2

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 256)
        write(to: &writer)
        return writer.bytes
    }

    func write(to writer: inout WireWriter) {
        if let cost = limit?.cost, cost != 1 {
            writer.append(Self.costMark)
            writer.append(count: cost)
        }
        writer.append(optional: limit) { writer, limit in
            writer.append(text: limit.key)
            limit.limit.write(to: &writer)
        }
        writer.append(optional: message) { $1.write(to: &$0) }
        writer.append(list: followUps) { writer, followUp in
            writer.append(followUp.trigger.rawValue)
            followUp.job.writeWithPlan(to: &writer)
        }
    }

    init(reading reader: inout WireReader, isOfFollowUp: Bool = false) throws(WireError) {
        var word: UInt8 = try reader.number()
        var cost = 1
        if word == Self.costMark {
            cost = try reader.count()
            word = try reader.number()
            guard word == 1, cost != 1, 0...JobLimits.rateMax ~= cost else { throw .invalid }
        }
        guard word <= 1 else { throw .invalid }
        limit = word == 0 ? nil : KeyLimit(key: try reader.text(), try JobLimit(reading: &reader), cost: cost)
        message = try reader.optional { reader throws(WireError) in try PushMessage(reading: &reader) }
        followUps = try reader.list(max: isOfFollowUp ? 0 : JobLimits.followUpsMax) { reader throws(WireError) in
            FollowUp(on: try reader.word(), try NewJob(readingWithPlan: &reader, isFollowUp: true))
        }
        guard followUps.allSatisfy({ $0.job.tags.count < JobLimits.tagsMax }) else { throw .invalid }
    }
}

extension NewJob {
    func writeWithPlan(to writer: inout WireWriter) {
        write(to: &writer)
        writer.append(optional: plan) { $1.write(to: &$0) }
    }

    init(readingWithPlan reader: inout WireReader, isFollowUp: Bool = false) throws(WireError) {
        try self.init(reading: &reader)
        // Children, follow-ups and the jobs of schedules have no sequence.
        guard !$sequence else { throw .invalid }
        plan = try reader.optional { reader throws(WireError) in
            try JobPlan(reading: &reader, isOfFollowUp: isFollowUp)
        }
    }
}

extension JobLimit {
    func write(to writer: inout WireWriter) {
        writer.append(optional: concurrency) { $0.append(count: $1) }
        writer.append(optional: rate) { writer, rate in
            writer.append(count: rate.count)
            writer.append(rate.per)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        concurrency = try reader.optional { reader throws(WireError) in try reader.count() }
        rate = try reader.optional { reader throws(WireError) in
            JobRate(count: try reader.count(), per: try reader.interval())
        }
        guard 1...JobLimits.concurrencyMax ~= concurrency ?? 1, 1...JobLimits.rateMax ~= rate?.count ?? 1,
            .milliseconds(1)...JobLimits.waitMax ~= rate?.per ?? .milliseconds(1)
        else { throw .invalid }
    }
}

extension PushTarget {
    func write(to writer: inout WireWriter) {
        writer.append(text: url)
        writer.append(text: origin)
        writer.append(list: headers) { writer, header in
            writer.append(text: header.name)
            writer.append(text: header.value)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        url = try reader.text()
        origin = try reader.text()
        headers = try reader.list(max: JobLimits.headersMax) { reader throws(WireError) in
            Header(try reader.text(), try reader.text())
        }
    }
}

extension PushMessage {
    func write(to writer: inout WireWriter) {
        writer.append(kind.rawValue)
        writer.append(text: method)
        target.write(to: &writer)
        writer.append(optional: retryDelay) { $0.append(text: $1) }
        writer.append(isRedacted)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init(try reader.word(), method: try reader.text(), try PushTarget(reading: &reader))
        retryDelay = try reader.optionalText()
        isRedacted = try reader.flag()
    }
}

extension QueueRules {
    func write(to writer: inout WireWriter) {
        limit.write(to: &writer)
        writer.append(isOrdered)
        writer.append(optional: target) { $1.write(to: &$0) }
        writer.append(takesMessages)
        writer.append(optional: breaker) { $0.append(text: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        limit = try JobLimit(reading: &reader)
        isOrdered = try reader.flag()
        target = try reader.optional { reader throws(WireError) in try PushTarget(reading: &reader) }
        takesMessages = try reader.flag()
        breaker = try reader.optionalText()
    }
}

extension QueueSetup {
    func write(to writer: inout WireWriter) {
        rules.write(to: &writer)
        writer.append(createdAt)
        writer.append(updatedAt)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        rules = try QueueRules(reading: &reader)
        createdAt = try reader.time()
        updatedAt = try reader.time()
    }
}

extension WireReader {
    mutating func optionalRules() throws(WireError) -> QueueRules? {
        try flag() ? try QueueRules(reading: &self) : nil
    }
}
