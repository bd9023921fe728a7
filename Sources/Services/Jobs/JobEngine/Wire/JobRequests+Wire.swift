import Cluster

// The fields of the entries that carry jobs and settlements.

extension EnqueueRequest {
    func write(to writer: inout WireWriter) {
        writer.append(text: queue)
        writer.append(optional: idempotency) { writer, idempotency in
            writer.append(text: idempotency.key)
            writer.append(idempotency.body)
            writer.append(idempotency.keptFor)
        }
        writer.append(list: jobs) { $1.write(to: &$0) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queue = try reader.text()
        idempotency = try reader.optional { reader throws(WireError) in
            IdempotencyKey(key: try reader.text(), body: try reader.number(), keptFor: try reader.interval())
        }
        jobs = try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireError) in
            try NewJob(reading: &reader)
        }
    }

    /// Writes the queue's rules and the jobs' plans, which only some kinds of entry have.
    func writePlans(to writer: inout WireWriter) {
        writer.append(optional: rules) { $1.write(to: &$0) }
        for job in jobs { writer.append(optional: job.plan) { $1.write(to: &$0) } }
    }

    mutating func readPlans(_ reader: inout WireReader) throws(WireError) {
        rules = try reader.optionalRules()
        for index in jobs.indices where try reader.flag() { jobs[index].plan = try JobPlan(reading: &reader) }
    }
}

extension NewJob {
    /// Comes before the start, with the interval. It is none of the start's words, so other jobs keep their layout.
    private static let expiryMark: UInt8 = 3
    /// Comes before that, for `hasOwnTimeout`.
    private static let timeoutMark: UInt8 = 4
    /// Comes before that, with the sequence.
    private static let sequenceMark: UInt8 = 5

    func write(to writer: inout WireWriter) {
        writer.append(text: type)
        writer.append(data: payload)
        if $sequence {
            writer.append(Self.sequenceMark)
            sequence?.write(to: &writer)
        }
        if hasOwnTimeout { writer.append(Self.timeoutMark) }
        if let expiresIn {
            writer.append(Self.expiryMark)
            writer.append(expiresIn)
        }
        start.write(to: &writer)
        writer.append(priority)
        writer.append(attemptsMax)
        backoff.write(to: &writer)
        writer.append(timeout)
        writer.append(optional: unique) { $1.write(to: &$0) }
        writer.append(list: tags) { $0.append(text: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        type = try reader.text()
        payload = try reader.data()
        var word: UInt8 = try reader.number()
        var sequence: JobSequence?
        if word == Self.sequenceMark {
            sequence = try JobSequence(reading: &reader)
            word = try reader.number()
        }
        if word == Self.timeoutMark {
            hasOwnTimeout = true
            word = try reader.number()
        }
        if word == Self.expiryMark {
            expiresIn = try reader.interval()
            word = try reader.number()
        }
        start = try Start(word: word, reading: &reader)
        priority = try reader.number()
        attemptsMax = try reader.number()
        backoff = try Backoff(reading: &reader)
        timeout = try reader.interval()
        unique = try reader.optional { reader throws(WireError) in try UniqueKey(reading: &reader) }
        tags = try reader.list(max: JobLimits.tagsMax) { reader throws(WireError) in try reader.text() }
        guard priority <= JobLimits.priorityMax, attemptsMax > 0, sequence == nil || !isDebounced else {
            throw .invalid
        }
        if let sequence { self.sequence = sequence }
    }
}

extension NewJob.Start {
    private enum Word: UInt8 { case now, after, at }

    func write(to writer: inout WireWriter) {
        switch self {
        case .now: writer.append(Word.now.rawValue)
        case .after(let delay):
            writer.append(Word.after.rawValue)
            writer.append(delay)
        case .at(let time):
            writer.append(Word.at.rawValue)
            writer.append(time)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        try self.init(word: try reader.number(), reading: &reader)
    }

    fileprivate init(word: UInt8, reading reader: inout WireReader) throws(WireError) {
        switch Word(rawValue: word) {
        case nil: throw .invalid
        case .now: self = .now
        case .after: self = .after(try reader.interval())
        case .at: self = .at(try reader.time())
        }
    }
}

extension Backoff {
    func write(to writer: inout WireWriter) {
        writer.appendNumbers {
            $0.append(kind.rawValue)
            $0.append(base)
            $0.append(max)
            $0.append(jitter)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init()
        kind = try reader.word()
        base = try reader.interval()
        max = try reader.interval()
        jitter = try reader.number()
        guard jitter <= 1_000 else { throw .invalid }
    }
}

extension UniqueKey {
    private enum Word: UInt8 { case started, finished, window, debounced, replaced }

    func write(to writer: inout WireWriter) {
        writer.append(text: key)
        switch until {
        case .started: writer.append(Word.started.rawValue)
        case .finished: writer.append(Word.finished.rawValue)
        case .window(let time):
            writer.append(Word.window.rawValue)
            writer.append(time)
        case .debounced(let max):
            writer.append(Word.debounced.rawValue)
            writer.append(max)
        case .replaced: writer.append(Word.replaced.rawValue)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        key = try reader.text()
        switch try reader.word(Word.self) {
        case .started: until = .started
        case .finished: until = .finished
        case .window: until = .window(try reader.interval())
        case .debounced: until = .debounced(max: try reader.interval())
        case .replaced: until = .replaced
        }
    }
}

extension SeenState {
    func write(to writer: inout WireWriter) {
        writer.append(state.rawValue)
        writer.append(optional: at) { $0.append($1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init(try reader.state(), at: try reader.optionalTime())
    }
}

extension LeaseRequest {
    /// Comes before `max`, for `skipsPoisonSuspects`. No request asks for so many jobs.
    private static let skipMark = JobLimits.jobsPerEntryMax << 10

    func write(to writer: inout WireWriter) {
        writer.append(list: queues) { $0.append(text: $1) }
        writer.append(list: types) { $0.append(text: $1) }
        if skipsPoisonSuspects { writer.append(count: Self.skipMark) }
        writer.append(count: max)
        writer.append(optional: time) { $0.append($1) }
        writer.append(text: worker)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queues = try reader.list(max: JobLimits.queuesPerLeaseMax) { reader throws(WireError) in try reader.text() }
        types = try reader.list(max: JobLimits.typesPerLeaseMax) { reader throws(WireError) in try reader.text() }
        max = try reader.count()
        if max == Self.skipMark {
            skipsPoisonSuspects = true
            max = try reader.count()
        }
        time = try reader.optionalInterval()
        worker = try reader.text()
    }
}

extension JobRetention {
    func write(to writer: inout WireWriter) {
        writer.append(count: count)
        writer.append(age)
        writer.append(count: bytes)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        count = try reader.count()
        age = try reader.interval()
        bytes = try reader.count()
    }
}

extension Settlement {
    private enum Word: UInt8 {
        case complete, fail, extend, release, postpone, giveBack, releaseWithReason, refund, log
    }

    func write(to writer: inout WireWriter) {
        writer.append(id.rawValue)
        writer.append(token.rawValue)
        if $log {
            writer.append(Word.log.rawValue)
            log?.write(to: &writer)
        }
        switch outcome {
        case .complete(let result):
            writer.append(Word.complete.rawValue)
            writer.append(optional: result) { $0.append(data: $1) }
        case .fail(let error, let retryIn, let isFinal):
            writer.append(Word.fail.rawValue)
            error.write(to: &writer)
            writer.append(optional: retryIn) { $0.append($1) }
            writer.append(isFinal)
        case .extend(let lease, let progress):
            writer.append(Word.extend.rawValue)
            writer.append(optional: lease) { $0.append($1) }
            writer.append(optional: progress) { $0.append(data: $1) }
        case .release(let delay, let reason, refunds: true):
            writer.append(Word.refund.rawValue)
            writer.append(optional: delay) { $0.append($1) }
            writer.append(optional: reason) { $0.append(text: $1) }
        case .release(let delay, let reason, refunds: false):
            writer.append((reason == nil ? Word.release : .releaseWithReason).rawValue)
            writer.append(optional: delay) { $0.append($1) }
            if let reason { writer.append(text: reason) }
        case .postpone(let error, let wait):
            writer.append(Word.postpone.rawValue)
            error.write(to: &writer)
            writer.append(wait)
        case .giveBack: writer.append(Word.giveBack.rawValue)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        id = try reader.jobID()
        token = JobToken(rawValue: try reader.number())
        var word = try reader.word(Word.self)
        let log = word == .log ? try LineBatch(reading: &reader) : nil
        if log != nil { word = try reader.word() }
        switch word {
        case .log: throw .invalid
        case .complete: outcome = .complete(result: try reader.optionalData())
        case .fail:
            let error = try JobError(reading: &reader)
            let retryIn = try reader.optionalInterval()
            outcome = .fail(error, retryIn: retryIn, isFinal: try reader.flag())
        case .extend: outcome = .extend(lease: try reader.optionalInterval(), progress: try reader.optionalData())
        case .release: outcome = .release(after: try reader.optionalInterval())
        case .releaseWithReason: outcome = .release(after: try reader.optionalInterval(), reason: try reader.text())
        case .refund:
            outcome = .release(
                after: try reader.optionalInterval(), reason: try reader.optionalText(), refunds: true)
        case .postpone: outcome = .postpone(try JobError(reading: &reader), atLeast: try reader.interval())
        case .giveBack: outcome = .giveBack
        }
        if let log { self.log = log }
    }
}

extension JobError {
    func write(to writer: inout WireWriter) {
        writer.append(text: kind)
        writer.append(text: message)
        writer.append(text: detail)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        kind = try reader.text()
        message = try reader.text()
        detail = try reader.text()
    }
}
