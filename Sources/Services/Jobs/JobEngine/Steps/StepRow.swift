import Cluster
import Reactor

/// A step as its table holds it.
struct StepRow {
    let job: JobID
    /// The change that created it, which orders it among the job's steps and lease tokens.
    var number: UInt64
    var step: JobStep
    /// False if the row fails its checksum, or makes no sense.
    private(set) var isSound = true

    /// Covers every column but the two times, which a rewind changes.
    var checksum: UInt64 {
        var writer = WireWriter(capacity: 64 + step.size)
        writer.append(job.rawValue)
        writer.append(number)
        writer.append(step.state != .done)
        writer.append(step.state.rawValue)
        for text in [step.name, step.eventsText, step.event] {
            writer.append(optional: text) { $0.append(data: Array($1.utf8)) }
        }
        writer.append(optional: step.result) { $0.append(data: $1) }
        return XXH3.hash(writer.bytes.span, seed: 0)
    }
}

extension StepRow {
    /// Reads all columns in the table's order; the last three only if `isSummed`.
    init(_ row: borrowing DatabaseRow, isSummed: Bool) {
        let state = JobStep.State(rawValue: UInt8(clamping: row.int(4)))
        job = JobID(rawValue: row.uint(0))
        number = row.uint(3)
        step = JobStep(
            name: row.text(2), state: state ?? .elapsed, at: row.time(5), until: row.isNull(6) ? nil : row.time(6),
            result: row.isNull(7) ? nil : row.blob(7))
        isSound = state != nil
        guard isSummed else { return }

        if !row.isNull(9) {
            let names = row.blob(9).split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            step.events = names.map { String(decoding: $0, as: UTF8.self) }
        }
        if !row.isNull(10) { step.event = row.text(10) }
        if row.int(1) != (state == .done ? 0 : 1) { isSound = false }
        if row.uint(8) != checksum { isSound = false }
    }
}
