import Cluster
import Reactor

// The fields of searches and run times.

extension JobSearch {
    func write(to writer: inout WireWriter) {
        filter.write(to: &writer)
        writer.append(optional: text) { $0.append(text: $1) }
        writer.append(optional: position) { $1.write(to: &$0) }
        writer.append(count: limit)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        filter = try JobFilter(reading: &reader)
        text = try reader.optionalText()
        if let text, !(1...JobLimits.nameBytesMax).contains(text.utf8.count) { throw .invalid }
        position = try reader.optional(JobPosition.init(reading:))
        limit = try reader.count()
    }
}

extension FoundJob {
    func write(to writer: inout WireWriter) {
        summary.write(to: &writer)
        writer.append(optional: lastError) { $1.write(to: &$0) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        summary = try JobSummary(reading: &reader)
        lastError = try reader.optional(JobError.init(reading:))
    }
}

extension RunTimes {
    func write(to writer: inout WireWriter) {
        writer.append(text: type)
        writer.append(count: count)
        for time in [median, p95, longest] { writer.append(time) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        type = try reader.text()
        count = try reader.count()
        median = try reader.interval()
        p95 = try reader.interval()
        longest = try reader.interval()
    }
}
