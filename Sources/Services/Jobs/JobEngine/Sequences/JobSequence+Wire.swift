import Cluster

extension JobSequence {
    func write(to writer: inout WireWriter) {
        writer.append(text: key)
        writer.append(blocksOnDeath)
    }

    init(reading reader: inout WireReader) throws(WireError) {
        key = try reader.text()
        blocksOnDeath = try reader.flag()
    }
}

extension SequencePosition {
    func write(to writer: inout WireWriter) {
        sequence.write(to: &writer)
        writer.append(optional: place) { $0.append($1) }
        writer.append(optional: behind) { $0.append($1.rawValue) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        sequence = try JobSequence(reading: &reader)
        place = try reader.optional { reader throws(WireError) in try reader.number(UInt64.self) }
        behind = try reader.optional { reader throws(WireError) in try reader.jobID() }
    }
}

extension SequenceOverview {
    func write(to writer: inout WireWriter) {
        writer.append(count: waiting)
        writer.append(list: oldest) { writer, sequence in
            sequence.first.write(to: &writer)
            writer.append(count: sequence.waiting)
            writer.append(sequence.since)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        waiting = try reader.count()
        oldest = try reader.list(max: Self.oldestMax) { reader throws(WireError) in
            WaitingSequence(
                first: try FoundJob(reading: &reader), waiting: try reader.count(), since: try reader.time())
        }
    }
}
