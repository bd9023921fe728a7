import Cluster
import MetricsEngine
import Reactor
import Web

/// The figures that a node sends to its peers.
struct NodeReport: Sendable {
    var vitals = NodeVitals()
    var application = ApplicationFigures()
    /// Empty unless it was asked for.
    var series: [SeriesFigures] = []
    /// The series came with their `FailureRun`s, which are an optional part of the report.
    var hasRuns = false
    /// The metrics of all other services. This service's metrics are derived from the properties above after merging.
    var families: [MetricFamily] = []

    /// The parts of a report that are optional because they are large.
    struct Parts: OptionSet, Sendable {
        let rawValue: UInt8

        static let users = Parts(rawValue: 1)
        static let series = Parts(rawValue: 2)
        /// The metrics of the node's process, loops, routes and links, labelled by `node`.
        static let node = Parts(rawValue: 4)
        /// They are long, and only the page of `/metrics` shows them.
        static let histograms = Parts(rawValue: 8)
        static let application: Parts = [.users, .series]
        static let everything: Parts = [.application, .node]
    }
}

/// How a node itself is.
struct NodeVitals: Equatable, Sendable {
    /// Bytes in RAM, of those that the node may have.
    var residentBytes = 0
    var memoryLimit = 0
    /// Reads of its cache in the last minute.
    var cacheHits = 0
    var cacheMisses = 0
    /// Where its data directory is; see `DiskWatch.space`. Nil if it has none.
    var disk: DiskSpace?

    /// 0 to 1.
    var memoryUsage: Double { memoryLimit == 0 ? 0 : Double(residentBytes) / Double(memoryLimit) }
}

// MARK: - Between nodes

extension NodeReport {
    /// Parts with a number and a length each, so that a node passes over those that only later versions know.
    private enum Part: UInt8 {
        case vitals = 1
        case application = 2
        case series = 3
        case families = 4
        case disk = 5
        /// One for each of the series before it.
        case runs = 6
        case runsOfMethods = 7
    }

    func bytes(_ parts: Parts) -> [UInt8] {
        var writer = WireWriter()
        func append(_ part: Part, _ write: (inout WireWriter) -> Void) {
            writer.append(part.rawValue)
            writer.append(sized: write)
        }
        append(.vitals) { writer in
            for number in [vitals.residentBytes, vitals.memoryLimit, vitals.cacheHits, vitals.cacheMisses] {
                writer.append(UInt64(number))
            }
        }
        append(.application) { application.write(to: &$0, withUsers: parts.contains(.users)) }
        if parts.contains(.series) { append(.series) { SeriesFigures.write(series, to: &$0) } }
        if hasRuns {
            append(.runs) { writer in for figures in series { figures.runs.plain.write(to: &writer) } }
            append(.runsOfMethods) { writer in for figures in series { figures.runs.writeMethods(to: &writer) } }
        }
        // Only a page of metrics shows help texts, and it asks for all of the application's.
        let hasHelp = parts.contains(.application)
        append(.families) { writer in for family in families { family.write(to: &writer, withHelp: hasHelp) } }
        if let disk = vitals.disk {
            append(.disk) { writer in for number in [disk.free, disk.total] { writer.append(UInt64(number)) } }
        }
        return writer.bytes
    }

    init(reading bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        while reader.remaining > 0 {
            let part = Part(rawValue: try reader.number())
            let length = Int(try reader.number(UInt32.self))
            var content = WireReader(try reader.span(length))
            switch part {
            case .vitals:
                vitals.residentBytes = try content.addend()
                vitals.memoryLimit = try content.addend()
                vitals.cacheHits = try content.addend()
                vitals.cacheMisses = try content.addend()
            case .application: application = try ApplicationFigures(reading: &content)
            case .series: series = try SeriesFigures.read(from: &content)
            case .runs:
                for index in series.indices { series[index].runs.plain = try FailureRun(reading: &content) }
                hasRuns = true
            case .runsOfMethods: for index in series.indices { try series[index].runs.readMethods(from: &content) }
            case .families: while content.remaining > 0 { families.append(try MetricFamily(reading: &content)) }
            case .disk:
                let free = Int(clamping: try content.number(UInt64.self))
                vitals.disk = DiskSpace(free: free, total: Int(clamping: try content.number(UInt64.self)))
            case nil: break
            }
        }
    }
}

extension WireReader {
    /// A number of which those of all nodes can be added up.
    fileprivate mutating func addend() throws(WireError) -> Int { Int(min(try number(UInt64.self), 1 << 50)) }
}

extension MetricFamily {
    fileprivate func write(to writer: inout WireWriter, withHelp: Bool) {
        for text in [name, kind.rawValue, withHelp ? help : ""] { writer.append(short: text) }
        writer.append(merging == .highest)
        writer.append(UInt32(samples.count))
        for sample in samples {
            writer.append(UInt8(sample.labels.count))
            for label in sample.labels {
                writer.append(short: label.0)
                writer.append(short: label.1)
            }
            switch sample.value {
            case .integer(let value):
                writer.append(false)
                writer.append(UInt64(bitPattern: Int64(value)))
            case .real(let value):
                writer.append(true)
                writer.append(value.bitPattern)
            }
        }
    }

    fileprivate init(reading reader: inout WireReader) throws(WireError) {
        let name = try reader.shortText()
        guard let kind = PrometheusText.Kind(rawValue: try reader.shortText()) else { throw .invalid }
        let help = try reader.shortText()
        self.init(name, kind, help, merging: try reader.flag() ? .highest : .sum)
        for _ in 0..<(try reader.number(UInt32.self)) {
            var labels: [(String, String)] = []
            for _ in 0..<(try reader.number(UInt8.self)) {
                labels.append((try reader.shortText(), try reader.shortText()))
            }
            let isReal = try reader.flag()
            let bits = try reader.number(UInt64.self)
            samples.append(
                Sample(
                    labels: labels,
                    value: isReal ? .real(Double(bitPattern: bits)) : .integer(Int(Int64(bitPattern: bits)))))
        }
    }
}

extension WireWriter {
    /// Truncates the text to 64 KiB.
    fileprivate mutating func append(short text: String) {
        let bytes = text.utf8.span.extracting(first: Int(UInt16.max))
        append(UInt16(bytes.count))
        append(span: bytes)
    }
}

extension WireReader {
    fileprivate mutating func shortText() throws(WireError) -> String {
        String(decoding: try raw(Int(try number(UInt16.self))), as: UTF8.self)
    }
}
