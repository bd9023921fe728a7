import Cluster

/// The fields of the entry:
///
///     request  job 8 | name | kind 1 | save: token 8, result | wait: token 8, start | notify: result
///              | spawn: token 8, jobs with their plans, queue
///
/// The entry of a wait for several events ends with their names.
extension StepRequest {
    private enum Kind: UInt8 {
        case save = 1
        case wait = 2
        case notify = 3
        case spawn = 4
        /// Lines of the log, and then one of the others.
        case log = 5
    }

    func write(to writer: inout WireWriter) {
        writer.append(id.rawValue)
        writer.append(text: name)
        if let log {
            writer.append(Kind.log.rawValue)
            log.write(to: &writer)
        }
        switch action {
        case .save(let token, let result):
            writer.append(Kind.save.rawValue)
            writer.append(token.rawValue)
            writer.append(optional: result) { $0.append(data: $1) }
        case .wait(let token, let start):
            writer.append(Kind.wait.rawValue)
            writer.append(token.rawValue)
            start.write(to: &writer)
            if !events.isEmpty { writer.append(list: events) { $0.append(text: $1) } }
        case .spawn(let token, let jobs, let queue):
            writer.append(Kind.spawn.rawValue)
            writer.append(token.rawValue)
            writer.append(list: jobs) { $1.writeWithPlan(to: &$0) }
            writer.append(optional: queue) { $0.append(text: $1) }
        case .notify(let result):
            writer.append(Kind.notify.rawValue)
            writer.append(optional: result) { $0.append(data: $1) }
        }
    }

    init(reading reader: inout WireReader, hasEvents: Bool) throws(WireError) {
        let id = try reader.jobID()
        let name = try reader.text()
        var kind = try reader.word(Kind.self)
        let log = kind == .log ? try LineBatch(reading: &reader) : nil
        if log != nil { kind = try reader.word() }
        let action: Action =
            switch kind {
            case .log: throw WireError.invalid
            case .save: .save(JobToken(rawValue: try reader.number()), result: try reader.optionalData())
            case .wait: .wait(JobToken(rawValue: try reader.number()), until: try NewJob.Start(reading: &reader))
            case .notify: .notify(result: try reader.optionalData())
            case .spawn:
                .spawn(
                    JobToken(rawValue: try reader.number()), jobs: try reader.children(),
                    queue: try reader.optionalText())
            }
        self.init(id: id, name: name, action)
        if let log { self.log = log }
        guard hasEvents else { return }
        events = try reader.events()
        guard case .wait = action, !events.isEmpty else { throw .invalid }
    }
}

extension JobStep {
    func write(to writer: inout WireWriter) {
        writer.append(text: name)
        writer.append(state.rawValue)
        writer.append(at)
        writer.append(optional: until) { $0.append($1) }
        writer.append(optional: result) { $0.append(data: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init(
            name: try reader.text(), state: try reader.word(), at: try reader.time(),
            until: try reader.optionalTime(), result: try reader.optionalData())
    }

    func writeEvents(to writer: inout WireWriter) {
        writer.append(list: events) { $0.append(text: $1) }
        writer.append(optional: event) { $0.append(text: $1) }
    }

    mutating func readEvents(_ reader: inout WireReader) throws(WireError) {
        events = try reader.events()
        event = try reader.optionalText()
    }
}

extension WireReader {
    /// A child needs room for its parent's tag, and must not turn out to be a duplicate.
    fileprivate mutating func children() throws(WireError) -> [NewJob] {
        try list(max: JobLimits.jobsPerEntryMax) { reader throws(WireError) in
            let job = try NewJob(readingWithPlan: &reader)
            guard job.tags.count < JobLimits.tagsMax, job.unique == nil else { throw .invalid }
            return job
        }
    }

    fileprivate mutating func events() throws(WireError) -> [String] {
        try list(max: JobLimits.eventsMax) { reader throws(WireError) in try reader.text() }
    }
}
