import Cluster
package import Reactor

/// One line that a handler has logged (job rule: logs).
package struct LogLine: Hashable, Sendable {
    package enum Level: UInt8, CaseIterable, Sendable {
        case debug, info, warning, error
    }

    /// By the worker's clock.
    package var time: WallTime
    package var level = Level.info
    package var text: String
    /// JSON.
    package var fields: [UInt8]?
    /// The step that was running.
    package var step: String?
    /// The text has lost its end, or the fields were left out.
    package var isCut = false

    package init(_ text: String, at time: WallTime) {
        self.text = text
        self.time = time
    }

    /// About its stored size.
    package var byteCount: Int { 16 + text.utf8.count + (fields?.count ?? 0) + (step?.utf8.count ?? 0) }
}

/// The lines that one request of a worker carries. A pure value, which workers also use as their buffer.
package struct LineBatch: Hashable, Sendable {
    /// The number of the first line within its lease, from 0. A gap before it stands for lines that were dropped.
    package private(set) var first: Int
    package private(set) var lines: [LogLine] = []
    package private(set) var byteCount = 0

    /// More lines than any lease logs, and few enough that no sum of them overflows.
    package static let numberMax = 1 << 40

    package init(first: Int = 0) { self.first = first }

    /// The number after that of the last line.
    package var end: Int { first + lines.count }

    /// Cuts a line that is too long, and drops the oldest lines if the batch gets too large.
    package mutating func append(_ line: LogLine) {
        var line = line
        if line.text.utf8.count > JobLimits.logLineBytesMax {
            line.text = line.text.cut(toBytes: JobLimits.logLineBytesMax)
            line.isCut = true
        }
        if line.fields?.count ?? 0 > JobLimits.logLineBytesMax {
            line.fields = nil
            line.isCut = true
        }
        lines.append(line)
        byteCount += line.byteCount

        // A quarter at a time, so that a flood of lines does not move the whole array for each.
        guard byteCount > JobLimits.logBytesMax else { return }
        var excess = byteCount - JobLimits.logBytesMax * 3 / 4
        let oldest = lines.prefix { line in
            defer { excess -= line.byteCount }
            return excess > 0
        }
        drop(before: first + oldest.count)
    }

    /// Forgets the lines with lower numbers.
    package mutating func drop(before number: Int) {
        let count = min(max(number - first, 0), lines.count)
        byteCount -= lines.prefix(count).reduce(0) { $0 + $1.byteCount }
        lines.removeFirst(count)
        first += count
    }
}

/// The lines of a job's log, from some number on.
package struct LinePage: Hashable, Sendable {
    package struct Entry: Hashable, Sendable {
        /// Counts all lines of the job, including the dropped ones.
        package var number: Int
        package var attempt: UInt32
        /// When its lease began. It tells runs apart, since a saved step or a restart sets `attempt` back.
        package var startedAt: WallTime
        package var line: LogLine
    }

    package var state: JobState
    package var entries: [Entry] = []
    /// The number that the next line will have at least.
    package var next = 0
    /// Lines of the whole log that are gone or damaged.
    package var dropped = 0
}

extension String {
    /// Its longest start of at most so many bytes that ends with a whole scalar.
    package func cut(toBytes count: Int) -> String {
        guard utf8.count > count else { return self }
        var end = utf8.index(startIndex, offsetBy: count)
        while end.samePosition(in: unicodeScalars) == nil { end = utf8.index(before: end) }
        return String(unicodeScalars[..<end])
    }
}

// MARK: - Wire

extension LogLine {
    /// No log has more, since each line takes 16 bytes.
    static let countMax = 2 * JobLimits.logBytesMax / 16

    func write(to writer: inout WireWriter) {
        writer.append(time)
        writer.append(level.rawValue)
        writer.append(isCut)
        writer.append(text: text)
        writer.append(optional: fields) { $0.append(data: $1) }
        writer.append(optional: step) { $0.append(text: $1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        time = try reader.time()
        level = try reader.word()
        isCut = try reader.flag()
        text = try reader.text()
        fields = try reader.optionalData()
        step = try reader.optionalText()
    }
}

extension LineBatch {
    func write(to writer: inout WireWriter) {
        writer.append(count: first)
        writer.append(list: lines) { $1.write(to: &$0) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        first = try reader.count()
        lines = try reader.list(max: LogLine.countMax, LogLine.init(reading:))
        byteCount = lines.reduce(0) { $0 + $1.byteCount }
        guard first <= Self.numberMax, byteCount <= JobLimits.logBytesMax else { throw .invalid }
    }
}

extension LinePage {
    func write(to writer: inout WireWriter) {
        writer.append(state.rawValue)
        for count in [next, dropped] { writer.append(count: count) }
        writer.append(list: entries) { writer, entry in
            writer.append(count: entry.number)
            writer.append(entry.attempt)
            writer.append(entry.startedAt)
            entry.line.write(to: &writer)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        state = try reader.state()
        next = try reader.count()
        dropped = try reader.count()
        entries = try reader.list(max: LogLine.countMax) { reader throws(WireError) in
            Entry(
                number: try reader.count(), attempt: try reader.number(), startedAt: try reader.time(),
                line: try LogLine(reading: &reader))
        }
    }
}
