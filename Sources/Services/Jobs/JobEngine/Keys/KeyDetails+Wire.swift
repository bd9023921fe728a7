import Cluster
import Reactor

// The fields of overrides, and of the requests and answers about keys.

extension KeyOverride {
    func write(to writer: inout WireWriter) {
        limit.write(to: &writer)
        writer.append(isPaused)
        writer.append(text: author)
        writer.append(changedAt)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        limit = try JobLimit(reading: &reader)
        isPaused = try reader.flag()
        author = try reader.text()
        changedAt = try reader.time()
    }
}

extension KeyChange {
    func write(to writer: inout WireWriter) {
        for text in [queue, key, author] { writer.append(text: text) }
        writer.append(list: members) { $0.append($1.rawValue) }
        limit.write(to: &writer)
        writer.append(isPaused)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queue = try reader.text()
        key = try reader.text()
        author = try reader.text()
        members = try reader.list(max: Member.allCases.count) { reader throws(WireError) in try reader.word() }
        limit = try JobLimit(reading: &reader)
        isPaused = try reader.flag()
    }
}

extension KeyQuery {
    private enum Word: UInt8 { case one, waiting, named }

    func write(to writer: inout WireWriter) {
        writer.append(text: queue)
        writer.append(count: limit)
        switch selection {
        case .one(let name):
            writer.append(Word.one.rawValue)
            writer.append(text: name)
        case .waiting: writer.append(Word.waiting.rawValue)
        case .named(let after, let text, let onlyOverridden):
            writer.append(Word.named.rawValue)
            for text in [after, text] { writer.append(optional: text) { $0.append(text: $1) } }
            writer.append(onlyOverridden)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queue = try reader.text()
        limit = try reader.count()
        switch try reader.word(Word.self) {
        case .one: selection = .one(try reader.text())
        case .waiting: selection = .waiting
        case .named:
            let after = try reader.optionalText()
            let text = try reader.optionalText()
            if let text, !(1...JobLimits.nameBytesMax).contains(text.utf8.count) { throw .invalid }
            selection = .named(after: after, text: text, onlyOverridden: try reader.flag())
        }
    }
}

extension KeyPage {
    func write(to writer: inout WireWriter) {
        writer.append(list: keys) { $1.write(to: &$0) }
        writer.append(optional: next) { $0.append(text: $1) }
        for flag in [hasMore, isOrdered, isQueueNew, isChanged] { writer.append(flag) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        keys = try reader.list(max: JobLimits.keysPerPageMax, KeyDetails.init(reading:))
        next = try reader.optionalText()
        hasMore = try reader.flag()
        isOrdered = try reader.flag()
        isQueueNew = try reader.flag()
        isChanged = try reader.flag()
    }
}

extension KeyDetails {
    private enum Word: UInt8 { case free, pause, concurrency, rate }

    fileprivate func write(to writer: inout WireWriter) {
        writer.append(text: name)
        own.write(to: &writer)
        writer.append(optional: override) { $1.write(to: &$0) }
        for count in [running, ready, held, spent] { writer.append(count: count) }
        writer.append(hasMoreHeld)
        for time in [heldSince, startedAt] { writer.append(optional: time) { $0.append($1) } }
        switch hold {
        case nil: writer.append(Word.free.rawValue)
        case .pause: writer.append(Word.pause.rawValue)
        case .concurrency: writer.append(Word.concurrency.rawValue)
        case .rate(let until):
            writer.append(Word.rate.rawValue)
            writer.append(until)
        }
    }

    fileprivate init(reading reader: inout WireReader) throws(WireError) {
        name = try reader.text()
        own = try JobLimit(reading: &reader)
        override = try reader.optional(KeyOverride.init(reading:))
        running = try reader.count()
        ready = try reader.count()
        held = try reader.count()
        spent = try reader.count()
        hasMoreHeld = try reader.flag()
        heldSince = try reader.optionalTime()
        startedAt = try reader.optionalTime()
        switch try reader.word(Word.self) {
        case .free: hold = nil
        case .pause: hold = .pause
        case .concurrency: hold = .concurrency
        case .rate: hold = .rate(until: try reader.time())
        }
    }
}
