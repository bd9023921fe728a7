/// A registry request between nodes. A valid answer is never empty: an empty one means that the node does not know the
/// request.
package enum RegistryMessage: Hashable, Sendable {
    /// Pushes changed records. Answered with `RegistryDelta` that holds any newer records of the receiver.
    case take([RegistryRecord])
    /// Asks for the receiver's digest and standing. Answered with `encode(digest:_:)`.
    case digest
    /// Asks for the records in this range that the sender lacks. Answered with `RegistryDelta`.
    case compare(RegistryRange)
    /// Asks for the changes before a place. Answered with `ChangeLog.Page`.
    case changes(before: ChangeLog.Place?, limit: Int)

    /// The size limit for all records in a message. It leaves room for the other fields.
    package static let recordBytesMax = 56 << 10

    /// Splits `records` into lists that each fit into a message.
    package static func pages(of records: [RegistryRecord]) -> [[RegistryRecord]] {
        var pages: [[RegistryRecord]] = []
        var room = 0
        for record in records {
            if record.wireSize > room {
                pages.append([])
                room = recordBytesMax
            }
            pages[pages.count - 1].append(record)
            room -= record.wireSize
        }
        return pages
    }

    private enum Kind: UInt8 {
        case take = 1
        case digest = 2
        case compare = 3
        case changes = 4
    }

    package var bytes: [UInt8] {
        var writer = WireWriter()
        switch self {
        case .take(let records):
            writer.append(Kind.take.rawValue)
            writer.append(records: records)
        case .digest:
            writer.append(Kind.digest.rawValue)
        case .compare(let range):
            writer.append(Kind.compare.rawValue)
            writer.append(optional: range.after)
            writer.append(optional: range.through)
            writer.append(UInt16(range.items.count))
            for item in range.items {
                writer.append(counted: Array(item.key.utf8))
                writer.append(item.version.time)
                writer.append(item.version.node)
            }
        case .changes(let place, let limit):
            writer.append(Kind.changes.rawValue)
            writer.append(UInt16(limit))
            writer.append(place != nil)
            guard let place else { break }
            writer.append(place.version.time)
            writer.append(place.version.node)
            writer.append(counted: Array(place.key.utf8))
        }
        return writer.bytes
    }

    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        switch try reader.word(Kind.self) {
        case .take: self = .take(try reader.registryRecords())
        case .digest: self = .digest
        case .compare:
            let after = try reader.optionalKey()
            let through = try reader.optionalKey()
            var items: [RegistryRange.Item] = []
            for _ in 0..<(try reader.number(UInt16.self)) {
                let key = try reader.countedText(max: RegistryLimits.keyBytes)
                let version = RegistryVersion(time: try reader.number(), node: try reader.nodeID())
                items.append(RegistryRange.Item(key: key, version: version))
            }
            self = .compare(RegistryRange(after: after, through: through, items: items))
        case .changes:
            let limit = Int(try reader.number(UInt16.self))
            guard try reader.flag() else {
                self = .changes(before: nil, limit: limit)
                break
            }
            let version = RegistryVersion(time: try reader.number(), node: try reader.nodeID())
            let key = try reader.countedText(max: RegistryLimits.keyBytes)
            self = .changes(before: ChangeLog.Place(version: version, key: key), limit: limit)
        }
        try reader.finish()
    }

    package static func encode(digest: UInt64, _ health: RegistryHealth) -> [UInt8] {
        var writer = WireWriter()
        writer.append(digest)
        writer.append(health.rawValue)
        return writer.bytes
    }

    package static func decode(digest bytes: [UInt8]) -> (digest: UInt64, health: RegistryHealth)? {
        var reader = WireReader(bytes.span)
        return try? (reader.number(), reader.word())
    }
}

extension RegistryDelta {
    package var bytes: [UInt8] {
        var writer = WireWriter()
        writer.append(optional: next)
        writer.append(records: records)
        return writer.bytes
    }

    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        next = try reader.optionalKey()
        records = try reader.registryRecords()
        try reader.finish()
    }
}

extension ChangeLog.Page {
    package var bytes: [UInt8] {
        var writer = WireWriter()
        writer.append(isCut)
        writer.append(records: records)
        return writer.bytes
    }

    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        isCut = try reader.flag()
        records = try reader.registryRecords()
        try reader.finish()
    }
}

extension WireWriter {
    fileprivate mutating func append(records: [RegistryRecord]) {
        append(UInt16(records.count))
        for record in records { append(record) }
    }

    fileprivate mutating func append(optional key: String?) {
        append(key != nil)
        if let key { append(counted: Array(key.utf8)) }
    }
}

extension WireReader {
    fileprivate mutating func registryRecords() throws(WireError) -> [RegistryRecord] {
        var records: [RegistryRecord] = []
        for _ in 0..<(try number(UInt16.self)) { records.append(try registryRecord()) }
        return records
    }

    fileprivate mutating func optionalKey() throws(WireError) -> String? {
        try flag() ? try countedText(max: RegistryLimits.keyBytes) : nil
    }
}
