package import Cluster

/// The parts of a `JobReport` that tell whether a node runs on old or copied files. They travel in a message of their
/// own, before the report, whose layout is fixed.
package struct JobHistoryReport: Hashable, Sendable {
    private let directory: CloneCheck.Standing
    private var histories: [JobPartitionID: LogHistory] = [:]

    package init(of report: JobReport) {
        directory = report.notes.directory
        histories = report.copies.compactMapValues(\.history)
    }

    package func complete(_ report: inout JobReport) {
        report.notes.directory = directory
        for (id, history) in histories { report.copies[id]?.history = history }
    }

    package func write(to writer: inout WireWriter) {
        writer.append(directory.rawValue)
        for (id, history) in histories {
            writer.append(id.rawValue)
            writer.append(history)
        }
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        directory = try reader.word()
        while reader.remaining > 0 {
            let id = try reader.jobPartition()
            histories[id] = try reader.logHistory()
        }
    }
}
