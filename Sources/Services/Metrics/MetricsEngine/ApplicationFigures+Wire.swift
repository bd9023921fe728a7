package import Cluster
import Reactor

// As nodes send it to each other. A histogram and a sketch are mostly zeros, so they go as pairs of index and value
// unless that would take more.

extension ApplicationFigures {
    /// `withUsers`: the sketch of users has up to 16 KiB, which who asks every second can do without.
    package func write(to writer: inout WireWriter, withUsers: Bool) {
        for tally in [requests, queries, totals.requests, totals.queries] { writer.append(tally) }
        writer.append(errors)
        writer.append(totals.errors)
        writer.append(durations)
        writer.append(list: operations) { writer, operation in
            writer.append(text: operation.name)
            writer.append(operation.tally)
        }
        writer.append(withUsers)
        if withUsers { writer.append(users) }
    }

    package init(reading reader: inout WireReader) throws(WireError) {
        self.init()
        requests = try reader.tally()
        queries = try reader.tally()
        totals.requests = try reader.tally()
        totals.queries = try reader.tally()
        errors = try reader.number()
        totals.errors = try reader.number()
        durations = try reader.histogram()
        for _ in 0..<(try reader.number(UInt32.self)) { add(try reader.text(), try reader.tally()) }
        if try reader.flag() { users = try reader.sketch() }
    }
}

extension SeriesFigures {
    package static let countMax = 1 << 20

    package static func write(_ all: [SeriesFigures], to writer: inout WireWriter) {
        writer.append(list: all) { writer, figures in
            writer.append(figures.key)
            writer.append(figures.total)
            writer.append(figures.value.bitPattern)
            writer.append(figures.time)
        }
    }

    package static func read(from reader: inout WireReader) throws(WireError) -> [SeriesFigures] {
        try reader.list(max: countMax) { reader throws(WireError) in
            SeriesFigures(
                key: try reader.seriesKey(), total: try reader.tally(),
                value: Double(bitPattern: try reader.number()), time: try reader.time())
        }
    }
}

extension ErrorGroup {
    package static func write(_ groups: [ErrorGroup], to writer: inout WireWriter) {
        writer.append(list: groups) { writer, group in
            writer.append(text: group.kind)
            writer.append(text: group.route)
            writer.append(group.count)
            writer.append(group.first)
            writer.append(group.last)
            writer.append(text: group.example)
        }
    }

    package static func read(from reader: inout WireReader) throws(WireError) -> [ErrorGroup] {
        try reader.list(max: ErrorGroups.groupsMax) { reader throws(WireError) in
            let group = ErrorGroup(
                kind: try reader.text(), route: try reader.text(), count: try reader.number(),
                first: try reader.time(), last: try reader.time(), example: try reader.text())
            // Later than that no date can be written.
            guard max(group.first, group.last) < WallTime(milliseconds: 1 << 47) else { throw .invalid }
            return group
        }
    }
}

extension WireWriter {
    mutating func append(_ tally: Tally) {
        append(tally.count)
        append(tally.errors)
        append(tally.sum.bitPattern)
    }

    mutating func append(_ key: SeriesKey) {
        append(key.kind.rawValue)
        append(text: key.name)
        append(list: key.labels) { writer, label in
            writer.append(text: label.name)
            writer.append(text: label.value)
        }
    }

    mutating func append(_ durations: DurationHistogram) {
        let filled = durations.buckets.indices.filter { durations.buckets[$0] > 0 }
        append(list: filled) { writer, index in
            writer.append(UInt16(index))
            writer.append(durations.buckets[index])
        }
    }

    fileprivate mutating func append(_ sketch: HyperLogLog) {
        let filled = sketch.registers.indices.filter { sketch.registers[$0] > 0 }
        let isSparse = filled.count * 3 < HyperLogLog.registerCount
        append(isSparse)
        guard isSparse else { return append(raw: sketch.registers) }
        append(list: filled) { writer, index in
            writer.append(UInt16(index))
            writer.append(sketch.registers[index])
        }
    }
}

extension WireReader {
    mutating func tally() throws(WireError) -> Tally {
        Tally(count: try number(), errors: try number(), sum: Double(bitPattern: try number()))
    }

    mutating func seriesKey() throws(WireError) -> SeriesKey {
        let kind: SeriesKey.Kind = try word()
        let name = try text()
        let labels = try list(max: SeriesFigures.countMax) { reader throws(WireError) in
            SeriesKey.Label(name: try reader.text(), value: try reader.text())
        }
        return SeriesKey(kind, name, labels: labels)
    }

    mutating func histogram() throws(WireError) -> DurationHistogram {
        var durations = DurationHistogram()
        for _ in 0..<(try number(UInt32.self)) {
            let index = Int(try number(UInt16.self))
            guard index < DurationHistogram.bucketCount else { throw .invalid }
            durations.add(try number(), at: index)
        }
        return durations
    }

    fileprivate mutating func sketch() throws(WireError) -> HyperLogLog {
        var registers: [UInt8]
        if try flag() {
            registers = Array(repeating: 0, count: HyperLogLog.registerCount)
            for _ in 0..<(try number(UInt32.self)) {
                let index = Int(try number(UInt16.self))
                guard index < registers.count else { throw .invalid }
                registers[index] = try number()
            }
        } else {
            registers = try raw(HyperLogLog.registerCount)
        }
        guard let sketch = HyperLogLog(registers: registers) else { throw .invalid }
        return sketch
    }
}
