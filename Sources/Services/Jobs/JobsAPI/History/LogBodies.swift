import JobEngine
import Reactor
import Web

// The lines of a job's log, in workers' requests and in answers.

extension LineBatch {
    /// Reads the member `log`. It reports no error, because a refused settlement would run its job again: what it
    /// cannot read gets a default, or is left out.
    static func read(_ fields: inout JSONFields) -> LineBatch? {
        guard let log = fields.value("log"), var lines = log.member("lines")?.elements else { return nil }
        let now = WallClock.now
        let first = log.member("from")?.integer(as: Int.self) ?? 0
        var batch = LineBatch(first: min(max(first, 0), numberMax / 2))
        while let line = lines.next() { batch.append(LogLine(line, at: now)) }
        return batch.lines.isEmpty ? nil : batch
    }
}

extension LogLine {
    fileprivate init(_ value: JSONValue, at now: WallTime) {
        let given = value.member("time")?.string.flatMap { try? Timestamp(rfc3339: $0.utf8.span) }
        let time = given.flatMap { UInt64(exactly: $0.milliseconds) }.map(WallTime.init(milliseconds:))
        self.init(value.member("text")?.string ?? "", at: time ?? now)

        let word = value.member("level")?.string
        level = Level.allCases.first { "\($0)" == word } ?? .info
        if let members = value.member("fields"), !members.isNull { fields = Array(members.sourceText.utf8) }
        step = value.member("step")?.string?.cut(toBytes: JobLimits.nameBytesMax)
        isCut = value.member("cut")?.boolean == true
    }
}

extension LinePage {
    func write(to json: inout JSONWriter) {
        json.array("lines") { json in for entry in entries { json.object(entry.write) } }
        json.member("next", next)
        json.member("dropped", dropped)
        json.member("state", state.word)
    }
}

extension LinePage.Entry {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("number", number)
        json.member("attempt", Int(attempt))
        json.member("startedAt", time: startedAt)
        json.member("time", time: line.time)
        json.member("level", "\(line.level)")
        json.member("text", line.text)
        if let fields = line.fields { json.member("fields", json: fields) }
        if let step = line.step { json.member("step", step) }
        if line.isCut { json.member("cut", true) }
    }
}
