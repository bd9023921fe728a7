package import Cluster
import Reactor

/// A question to a partition as it goes from node to node:
///
///     query  format 1 | kind 1 | fields
extension JobQuery {
    private static let format: UInt8 = 1

    private enum Kind: UInt8 {
        case job = 1
        case list = 2
        case queues = 3
        case queue = 4
        case filePart = 5
        case schedules = 6
        case timings = 7
        case key = 8
        case search = 9
        case runTimes = 10
        case durable = 11
        case steps = 12
        case suspect = 13
        case ending = 14
        case sequences = 15
        case keys = 16
        case log = 17
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        writer.append(Self.format)
        switch self {
        case .job(let id):
            writer.append(Kind.job.rawValue)
            writer.append(id.rawValue)
        case .list(let filter, let position, let limit):
            writer.append(Kind.list.rawValue)
            filter.write(to: &writer)
            writer.append(optional: position) { $1.write(to: &$0) }
            writer.append(count: limit)
        case .queues: writer.append(Kind.queues.rawValue)
        case .queue(let name):
            writer.append(Kind.queue.rawValue)
            writer.append(text: name)
        case .filePart(let transfer, let offset):
            writer.append(Kind.filePart.rawValue)
            writer.append(transfer)
            writer.append(offset)
        case .schedules(let filter):
            writer.append(Kind.schedules.rawValue)
            filter.write(to: &writer)
        case .timings(let revision):
            writer.append(Kind.timings.rawValue)
            writer.append(revision)
        case .key(let key, let queue):
            writer.append(Kind.key.rawValue)
            for text in [key, queue] { writer.append(text: text) }
        case .search(let search):
            writer.append(Kind.search.rawValue)
            search.write(to: &writer)
        case .runTimes(let queue):
            writer.append(Kind.runTimes.rawValue)
            writer.append(text: queue)
        case .durable(let call):
            writer.append(Kind.durable.rawValue)
            call.write(to: &writer)
        case .steps(let id):
            writer.append(Kind.steps.rawValue)
            writer.append(id.rawValue)
        case .suspect(let worker):
            writer.append(Kind.suspect.rawValue)
            writer.append(text: worker)
        case .ending(let id):
            writer.append(Kind.ending.rawValue)
            writer.append(id.rawValue)
        case .sequences(let queue):
            writer.append(Kind.sequences.rawValue)
            writer.append(text: queue)
        case .log(let id, let start):
            writer.append(Kind.log.rawValue)
            writer.append(id.rawValue)
            writer.append(count: start)
        case .keys(let query):
            writer.append(Kind.keys.rawValue)
            query.write(to: &writer)
        }
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        guard try reader.number(UInt8.self) == Self.format else { throw .invalid }
        switch try reader.word(Kind.self) {
        case .job: self = .job(try reader.jobID())
        case .list:
            let filter = try JobFilter(reading: &reader)
            let position = try reader.optional { reader throws(WireError) in try JobPosition(reading: &reader) }
            self = .list(filter, after: position, limit: try reader.count())
        case .queues: self = .queues
        case .queue: self = .queue(try reader.text())
        case .filePart: self = .filePart(transfer: try reader.number(), offset: try reader.number())
        case .schedules: self = .schedules(try ScheduleFilter(reading: &reader))
        case .timings: self = .timings(after: try reader.number())
        case .key: self = .key(try reader.text(), queue: try reader.text())
        case .search: self = .search(try JobSearch(reading: &reader))
        case .runTimes: self = .runTimes(queue: try reader.text())
        case .durable: self = .durable(try DurableLogCall(reading: &reader, isChange: false))
        case .steps: self = .steps(try reader.jobID())
        case .suspect: self = .suspect(worker: try reader.text())
        case .ending: self = .ending(try reader.jobID())
        case .sequences: self = .sequences(queue: try reader.text())
        case .log: self = .log(try reader.jobID(), from: try reader.count())
        case .keys: self = .keys(try KeyQuery(reading: &reader))
        }
        try reader.finish()
    }
}

extension JobFilter {
    /// Comes first, with the sequence. Other filters begin with a flag, and keep their layout.
    private static let sequenceMark: UInt8 = 2
    /// Likewise for a limit key, which takes the place of a sequence.
    private static let keyMark: UInt8 = 3
    /// Comes before either, with the bounds of the end.
    private static let endMark: UInt8 = 4

    func write(to writer: inout WireWriter) {
        if hasEndBounds {
            writer.append(Self.endMark)
            for time in [endedAfter, endedBefore] { writer.append(optional: time) { $0.append($1) } }
        }
        if let key {
            writer.append(Self.keyMark)
            writer.append(text: key)
        } else if let sequence {
            writer.append(Self.sequenceMark)
            writer.append(text: sequence)
        }
        for text in [queue, type, tag] { writer.append(optional: text) { $0.append(text: $1) } }
        writer.append(optional: state) { $0.append($1.rawValue) }
        for time in [from, to] { writer.append(optional: time) { $0.append($1) } }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init()
        var word: UInt8 = try reader.number()
        if word == Self.endMark {
            endedAfter = try reader.optionalTime()
            endedBefore = try reader.optionalTime()
            guard hasEndBounds else { throw .invalid }
            word = try reader.number()
        }
        switch word {
        case 0: break
        case 1: queue = try reader.text()
        case Self.sequenceMark:
            sequence = try reader.text()
            queue = try reader.optionalText()
        case Self.keyMark:
            key = try reader.text()
            queue = try reader.optionalText()
        default: throw .invalid
        }
        type = try reader.optionalText()
        tag = try reader.optionalText()
        state = try reader.optional { reader throws(WireError) in try reader.state() }
        from = try reader.optionalTime()
        to = try reader.optionalTime()
    }
}

extension JobPosition {
    func write(to writer: inout WireWriter) {
        writer.append(rank)
        writer.append(id.rawValue)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        rank = try reader.number()
        id = try reader.jobID()
    }
}
