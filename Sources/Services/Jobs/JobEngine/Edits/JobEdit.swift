import Cluster
package import Reactor

/// An operator's correction of a job's payload, or of one step's result (job rule: edits).
package struct JobEdit: Hashable, Sendable {
    package enum Change: Hashable, Sendable {
        /// JSON. For a follow-up it is the inner payload, but an undo has the whole.
        case payload([UInt8])
        /// Replaces the result of a step that exists, or puts a forgotten one back.
        case result([UInt8], step: String)
        case forget(step: String)
    }

    package var id: JobID
    package var change: Change
    /// The edit is refused unless the job has had exactly so many.
    package var expectedCount: Int?

    package init(id: JobID, _ change: Change, if expectedCount: Int? = nil) {
        self.id = id
        self.change = change
        self.expectedCount = expectedCount
    }
}

/// How often a job was edited, and when that last happened.
package struct EditHistory: Hashable, Sendable {
    package var count: Int
    package var lastAt: WallTime

    package init(count: Int, lastAt: WallTime) {
        self.count = count
        self.lastAt = lastAt
    }
}

extension JobEdit.Change {
    /// Nil for a payload.
    package var step: String? {
        switch self {
        case .payload: nil
        case .result(_, let step), .forget(let step): step
        }
    }

    /// The new payload or result.
    package var json: [UInt8]? {
        switch self {
        case .payload(let json), .result(let json, _): json
        case .forget: nil
        }
    }
}

// MARK: - Wire

extension JobEdit {
    func write(to writer: inout WireWriter) {
        writer.append(id.rawValue)
        writer.append(optional: expectedCount) { $0.append(count: $1) }
        change.write(to: &writer)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        id = try reader.jobID()
        expectedCount = try reader.optional { reader throws(WireError) in try reader.count() }
        change = try Change(reading: &reader)
    }
}

extension JobEdit.Change {
    private enum Word: UInt8 { case payload, result, forget }

    func write(to writer: inout WireWriter) {
        switch self {
        case .payload(let payload):
            writer.append(Word.payload.rawValue)
            writer.append(data: payload)
        case .result(let result, let step):
            writer.append(Word.result.rawValue)
            writer.append(data: result)
            writer.append(text: step)
        case .forget(let step):
            writer.append(Word.forget.rawValue)
            writer.append(text: step)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        switch try reader.word(Word.self) {
        case .payload: self = .payload(try reader.data())
        case .result: self = .result(try reader.data(), step: try reader.text())
        case .forget: self = .forget(step: try reader.text())
        }
    }
}

extension EditHistory {
    func write(to writer: inout WireWriter) {
        writer.append(count: count)
        writer.append(lastAt)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init(count: try reader.count(), lastAt: try reader.time())
    }
}
