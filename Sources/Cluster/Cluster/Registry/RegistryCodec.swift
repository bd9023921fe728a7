package import Reactor

/// The encoding of a record, between nodes and on disk: key | time 8 | node | author | reason | presence flags 1 |
/// until 8? | value?. Texts and values have a two-byte length prefix.
extension WireWriter {
    package mutating func append(_ record: RegistryRecord) {
        append(counted: Array(record.key.utf8))
        append(record.version.time)
        append(record.version.node)
        append(counted: Array(record.author.utf8))
        append(counted: Array(record.reason.utf8))
        append(UInt8(record.until == nil ? 0 : 1) | UInt8(record.value == nil ? 0 : 2))
        if let until = record.until { append(until) }
        if let value = record.value { append(counted: value) }
    }

    package mutating func append(counted bytes: [UInt8]) {
        append(UInt16(bytes.count))
        append(raw: bytes)
    }
}

extension WireReader {
    package mutating func registryRecord() throws(WireError) -> RegistryRecord {
        let key = try countedText(max: RegistryLimits.keyBytes)
        guard !key.isEmpty else { throw .invalid }
        let version = RegistryVersion(time: try number(), node: try nodeID())
        guard version.wall <= RegistryLimits.timeMax else { throw .invalid }
        let author = try countedText(max: RegistryLimits.textBytes)
        let reason = try countedText(max: RegistryLimits.textBytes)
        let parts = try number(UInt8.self)
        guard parts < 4 else { throw .invalid }
        let until: WallTime? = parts & 1 == 0 ? nil : try time()
        guard (until ?? .zero) <= RegistryLimits.timeMax else { throw .invalid }
        let value = parts & 2 == 0 ? nil : try counted(max: RegistryLimits.valueBytes)
        return RegistryRecord(
            key: key, value: value, version: version, author: author, reason: reason, until: until)
    }

    package mutating func counted(max: Int) throws(WireError) -> [UInt8] {
        let count = Int(try number(UInt16.self))
        guard count <= max else { throw .tooLong }
        return try raw(count)
    }

    package mutating func countedText(max: Int) throws(WireError) -> String {
        let bytes = try counted(max: max)
        guard let text = String(validating: bytes, as: UTF8.self) else { throw .invalid }
        return text
    }
}

/// The registry as a file: `TRBR` | format 4 | count 4 | records | changes 4 | their records | checksum 8.
package enum RegistryFile {
    package static let bytesMax = 64 << 20
    private static let magic = Array("TRBR".utf8)
    private static let format: UInt32 = 1

    package static func write(_ registry: Registry, _ changes: ChangeLog) -> [UInt8] {
        var writer = WireWriter(capacity: 64 << 10)
        writer.append(raw: magic)
        writer.append(format)
        for records in [registry.all, changes.records] {
            writer.append(UInt32(records.count))
            for record in records { writer.append(record) }
        }
        writer.append(XXH3.hash(writer.bytes.span, seed: 0))
        return writer.bytes
    }

    package static func read(_ bytes: [UInt8], now: WallTime) throws(WireError) -> (Registry, ChangeLog) {
        guard bytes.count >= 8 else { throw .truncated }
        let end = bytes.count - 8
        var checksum = WireReader(bytes.span.extracting(end...))
        guard try checksum.number() == XXH3.hash(bytes.span.extracting(..<end), seed: 0) else { throw .invalid }
        var reader = WireReader(bytes.span.extracting(..<end))
        guard try reader.raw(4) == magic, try reader.number() == format else { throw .invalid }
        var registry = Registry()
        _ = registry.merge(try records(&reader), now: now)
        var changes = ChangeLog()
        changes.append(try records(&reader))
        try reader.finish()
        return (registry, changes)
    }

    private static func records(_ reader: inout WireReader) throws(WireError) -> [RegistryRecord] {
        let count = Int(try reader.number(UInt32.self))
        var records: [RegistryRecord] = []
        for _ in 0..<count { records.append(try reader.registryRecord()) }
        return records
    }
}
