import Cluster

// The fields of answers that carry jobs and queues.

extension LeasedJob {
    func write(to writer: inout WireWriter) {
        writer.append(id.rawValue)
        writer.append(text: queue)
        writer.append(text: type)
        writer.append(data: payload)
        writer.append(attempt)
        writer.append(attemptsMax)
        writer.append(token.rawValue)
        writer.append(expiresAt)
        writer.append(enqueuedAt)
        writer.append(priority)
        writer.append(list: tags) { $0.append(text: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        id = try reader.jobID()
        queue = try reader.text()
        type = try reader.text()
        payload = try reader.data()
        attempt = try reader.number()
        attemptsMax = try reader.number()
        token = JobToken(rawValue: try reader.number())
        expiresAt = try reader.time()
        enqueuedAt = try reader.time()
        priority = try reader.number()
        tags = try reader.tags()
    }
}

extension LeasedJob.Terms {
    /// These share a byte, so terms from before version 13 keep their layout.
    private static let suspectBit: UInt8 = 1
    private static let offerBit: UInt8 = 2

    func write(to writer: inout WireWriter) {
        writer.append((isPoisonSuspect ? Self.suspectBit : 0) | (hasOffers ? Self.offerBit : 0))
        writer.append(optional: limitKey) { $0.append(text: $1) }
        writer.append(optional: timeout) { $0.append($1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        let bits: UInt8 = try reader.number()
        guard bits <= Self.suspectBit | Self.offerBit else { throw .invalid }
        isPoisonSuspect = bits & Self.suspectBit != 0
        hasOffers = bits & Self.offerBit != 0
        limitKey = try reader.optionalText()
        timeout = try reader.optionalInterval()
    }
}

extension Settled {
    private enum Word: UInt8 { case done, leaseLost, cancelled, notFound }

    func write(to writer: inout WireWriter) {
        switch self {
        case .done(let state, let expiresAt):
            writer.append(Word.done.rawValue)
            writer.append(state.rawValue)
            writer.append(optional: expiresAt) { $0.append($1) }
        case .leaseLost: writer.append(Word.leaseLost.rawValue)
        case .cancelled: writer.append(Word.cancelled.rawValue)
        case .notFound: writer.append(Word.notFound.rawValue)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        switch try reader.word(Word.self) {
        case .done: self = .done(try reader.state(), expiresAt: try reader.optionalTime())
        case .leaseLost: self = .leaseLost
        case .cancelled: self = .cancelled
        case .notFound: self = .notFound
        }
    }
}

extension JobSummary {
    /// The cause shares the state's byte, so summaries without one keep their layout.
    private static let stateBits: UInt8 = 4
    /// In that byte too. The job's position in its sequence follows.
    private static let standingBit: UInt8 = 0x80
    /// Likewise for `waitsFor`, which comes next.
    private static let waitBit: UInt8 = 0x40
    /// And for `keyRank`, after that.
    private static let keyBit: UInt8 = 0x08

    func write(to writer: inout WireWriter) {
        writer.append(id.rawValue)
        writer.append(text: queue)
        writer.append(text: type)
        var marks = ($sequencePosition ? Self.standingBit : 0) | ($waitsFor ? Self.waitBit : 0)
        if keyRank != nil { marks |= Self.keyBit }
        writer.append((cause?.rawValue ?? 0) << Self.stateBits | state.rawValue | marks)
        sequencePosition?.write(to: &writer)
        waitsFor?.write(to: &writer)
        if let keyRank { writer.append(keyRank) }
        writer.append(priority)
        writer.append(attempt)
        writer.append(attemptsMax)
        writer.append(enqueuedAt)
        writer.append(stateAt)
        writer.append(list: tags) { $0.append(text: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        id = try reader.jobID()
        queue = try reader.text()
        type = try reader.text()
        let marked: UInt8 = try reader.number()
        let byte = marked & ~(Self.standingBit | Self.waitBit | Self.keyBit)
        let sequencePosition = marked & Self.standingBit == 0 ? nil : try SequencePosition(reading: &reader)
        let waitsFor = marked & Self.waitBit == 0 ? nil : try WaitCause(reading: &reader)
        keyRank = marked & Self.keyBit == 0 ? nil : try reader.number(UInt64.self)
        cause = CancelCause(rawValue: byte >> Self.stateBits)
        guard let state = JobState(rawValue: byte ^ ((cause?.rawValue ?? 0) << Self.stateBits)) else { throw .invalid }
        self.state = state
        priority = try reader.number()
        attempt = try reader.number()
        attemptsMax = try reader.number()
        enqueuedAt = try reader.time()
        stateAt = try reader.time()
        tags = try reader.tags()
        self.sequencePosition = sequencePosition
        self.waitsFor = waitsFor
    }
}

extension JobDetails {
    func write(to writer: inout WireWriter) {
        summary.write(to: &writer)
        writer.append(data: payload)
        writer.append(optional: progress) { $0.append(data: $1) }
        writer.append(optional: result) { $0.append(data: $1) }
        writer.append(list: attempts) { $1.write(to: &$0) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        summary = try JobSummary(reading: &reader)
        payload = try reader.data()
        progress = try reader.optionalData()
        result = try reader.optionalData()
        attempts = try reader.list(max: JobLimits.attemptsKeptMax) { reader throws(WireError) in
            try JobAttempt(reading: &reader)
        }
    }
}

extension JobAttempt {
    func write(to writer: inout WireWriter) {
        writer.append(number)
        writer.append(text: worker)
        writer.append(startedAt)
        writer.append(optional: endedAt) { $0.append($1) }
        writer.append(ending.rawValue)
        writer.append(optional: error) { $1.write(to: &$0) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        number = try reader.number()
        worker = try reader.text()
        startedAt = try reader.time()
        endedAt = try reader.optionalTime()
        ending = try reader.word()
        error = try reader.optional { reader throws(WireError) in try JobError(reading: &reader) }
    }
}

extension QueueFigures {
    func write(to writer: inout WireWriter) {
        writer.append(text: name)
        writer.append(isPaused)
        retention.write(to: &writer)
        writer.append(list: counts) { $0.append(count: $1) }
        writer.append(optional: oldestReadyAt) { $0.append($1) }
        writer.append(count: deadRecently)
        for total in [enqueued, completed, failed] { writer.append(total) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        name = try reader.text()
        isPaused = try reader.flag()
        retention = try JobRetention(reading: &reader)
        counts = try reader.list(max: JobState.allCases.count) { reader throws(WireError) in try reader.count() }
        guard counts.count == JobState.allCases.count else { throw .invalid }
        oldestReadyAt = try reader.optionalTime()
        deadRecently = try reader.count()
        enqueued = try reader.number()
        completed = try reader.number()
        failed = try reader.number()
    }
}

extension WireReader {
    mutating func jobID() throws(WireError) -> JobID { JobID(rawValue: try number()) }

    mutating func state() throws(WireError) -> JobState { try word() }

    mutating func tags() throws(WireError) -> [String] {
        try list(max: JobLimits.tagsMax) { reader throws(WireError) in try reader.text() }
    }
}
