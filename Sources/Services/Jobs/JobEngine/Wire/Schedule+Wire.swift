import Cluster
import Reactor

// The fields of the entries, questions and answers about schedules.

extension Schedule {
    /// It shares the byte of `skipsMissed`, so other schedules keep their layout.
    private static let gatedBit: UInt8 = 2

    func write(to writer: inout WireWriter) {
        writer.append(text: cron)
        writer.append(text: zone)
        writer.append((skipsMissed ? 1 : 0) | (isGatedBesideLimit ? Self.gatedBit : 0))
        job.writeWithPlan(to: &writer)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        cron = try reader.text()
        zone = try reader.text()
        let flags: UInt8 = try reader.number()
        skipsMissed = flags & 1 != 0
        isGatedBesideLimit = flags & Self.gatedBit != 0
        job = try NewJob(readingWithPlan: &reader)
        guard flags <= Self.gatedBit | 1, job.tags.count <= JobLimits.scheduleTagsMax else { throw .invalid }
    }
}

extension ScheduleName {
    func write(to writer: inout WireWriter) {
        writer.append(text: queue)
        writer.append(text: id)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queue = try reader.text()
        id = try reader.text()
    }
}

extension ScheduleRequest {
    private enum Word: UInt8 { case put, setPaused, run, delete }

    func write(to writer: inout WireWriter) {
        name.write(to: &writer)
        writer.append(now)
        switch change {
        case .put(let schedule, let isPaused, let rules):
            writer.append(Word.put.rawValue)
            schedule.write(to: &writer)
            writer.append(optional: isPaused) { $0.append($1) }
            writer.append(optional: rules) { $1.write(to: &$0) }
        case .setPaused(let isPaused):
            writer.append(Word.setPaused.rawValue)
            writer.append(isPaused)
        case .run: writer.append(Word.run.rawValue)
        case .delete: writer.append(Word.delete.rawValue)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        name = try ScheduleName(reading: &reader)
        now = try reader.time()
        switch try reader.word(Word.self) {
        case .put:
            let schedule = try Schedule(reading: &reader)
            let isPaused = try reader.flag() ? try reader.flag() : nil
            change = .put(schedule, isPaused: isPaused, rules: try reader.optionalRules())
        case .setPaused: change = .setPaused(try reader.flag())
        case .run: change = .run
        case .delete: change = .delete
        }
    }
}

extension Firing {
    func write(to writer: inout WireWriter) {
        for value in [number, revision, last.milliseconds, through.milliseconds] { writer.append(value) }
        writer.append(optional: tick) { $0.append($1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        number = try reader.number()
        revision = try reader.number()
        last = try reader.time()
        through = try reader.time()
        tick = try reader.optionalTime()
    }
}

extension ScheduleFilter {
    func write(to writer: inout WireWriter) {
        for text in [queue, id] { writer.append(optional: text) { $0.append(text: $1) } }
        writer.append(optional: after) { $1.write(to: &$0) }
        writer.append(count: limit)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        queue = try reader.optionalText()
        id = try reader.optionalText()
        after = try reader.flag() ? try ScheduleName(reading: &reader) : nil
        limit = try reader.count()
    }
}

extension ScheduleDetails {
    func write(to writer: inout WireWriter) {
        name.write(to: &writer)
        schedule.write(to: &writer)
        writer.append(isPaused)
        writer.append(createdAt)
        writer.append(optional: lastTick) { $0.append($1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        name = try ScheduleName(reading: &reader)
        schedule = try Schedule(reading: &reader)
        isPaused = try reader.flag()
        createdAt = try reader.time()
        lastTick = try reader.optionalTime()
    }
}

extension ScheduleTiming {
    func write(to writer: inout WireWriter) {
        for value in [number, revision, last.milliseconds] { writer.append(value) }
        for text in [cron, zone] { writer.append(text: text) }
        for flag in [skipsMissed, isPaused] { writer.append(flag) }
        writer.append(count: size)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        number = try reader.number()
        revision = try reader.number()
        last = try reader.time()
        cron = try reader.text()
        zone = try reader.text()
        skipsMissed = try reader.flag()
        isPaused = try reader.flag()
        size = try reader.count()
    }
}
