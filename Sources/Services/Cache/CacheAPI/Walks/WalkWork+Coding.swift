import CacheEngine
import Cluster
package import Replication
import Web

// The wire format of `WalkWork` and `WalkAnswer`. The partition is not encoded here: it travels in the request's head.

extension WalkWork {
    private enum Tag: UInt8 {
        case show = 0
        case count = 1
        case draw = 2
        case remove = 3
        case clear = 4
        case flush = 5
        /// A prefix that selects the database. The database number and the task's own tag follow. Omitted for the HTTP
        /// cache.
        case database = 6
        case export = 7
        case load = 8
        case exportPart = 9
        /// A prefix for `needsWholeContents`, which comes first.
        case wholeContents = 10
        case weighMovable = 11
        case exportMovable = 12
        case removeMoved = 13
        case keyCounts = 14
    }

    package var forwarded: ForwardedWork {
        var writer = WireWriter(capacity: byteCount + 16)
        if needsWholeContents { writer.append(Tag.wholeContents.rawValue) }
        if database != .httpCache {
            writer.append(Tag.database.rawValue)
            writer.append(database.number)
        }
        switch task {
        case .listEntries(let filter, let hash, let entriesMax):
            writer.append(Tag.show.rawValue)
            writer.append(hash)
            writer.append(UInt32(clamping: entriesMax))
            filter.write(to: &writer)
        case .count: writer.append(Tag.count.rawValue)
        case .draw: writer.append(Tag.draw.rawValue)
        case .remove(let prefix, let hash):
            writer.append(Tag.remove.rawValue)
            writer.append(hash)
            writer.append(key: prefix)
        case .clear: writer.append(Tag.clear.rawValue)
        case .flush: writer.append(Tag.flush.rawValue)
        case .export(let hash):
            writer.append(Tag.export.rawValue)
            writer.append(hash)
        case .exportPart(let key, let ticket, let start):
            writer.append(Tag.exportPart.rawValue)
            writer.append(key: key)
            writer.append(ticket)
            writer.append(UInt64(start))
        case .load(let entries):
            writer.append(Tag.load.rawValue)
            writer.append(list: entries) { $0.append(data: $1) }
        case .move(let step, let hash):
            Self.write(step, to: &writer)
            writer.append(hash)
        }
        return ForwardedWork(kind: .walk, bytes: writer.bytes)
    }

    private static func write(_ step: MoveStep, to writer: inout WireWriter) {
        switch step {
        case .keyCounts: writer.append(Tag.keyCounts.rawValue)
        case .weigh: writer.append(Tag.weighMovable.rawValue)
        case .export: writer.append(Tag.exportMovable.rawValue)
        case .remove(let time):
            writer.append(Tag.removeMoved.rawValue)
            writer.append(time)
        }
    }

    init(_ reader: inout WireReader, of partition: PartitionID) throws(WireError) {
        var tag = try reader.word(Tag.self)
        let needsWholeContents = tag == .wholeContents
        if needsWholeContents { tag = try reader.word() }
        var database = DatabaseID.httpCache
        if tag == .database {
            database = try DatabaseID(&reader)
            tag = try reader.word()
        }
        let task = try Self.task(tag, &reader)
        self.init(partition: partition, task: task, database: database)
        self.needsWholeContents = needsWholeContents
    }

    private static func task(_ tag: Tag, _ reader: inout WireReader) throws(WireError) -> Task {
        switch tag {
        case .show:
            let hash = try reader.number(UInt32.self)
            let entriesMax = Int(try reader.number(UInt32.self))
            return .listEntries(try KeyFilter.read(&reader), from: hash, entriesMax: entriesMax)
        case .count: return .count
        case .draw: return .draw
        case .remove:
            let hash = try reader.number(UInt32.self)
            return .remove(prefix: try reader.key(), from: hash)
        case .clear: return .clear
        case .flush: return .flush
        case .export: return .export(from: try reader.number())
        case .exportPart:
            let key = try reader.key()
            let ticket = try reader.number(UInt64.self)
            return .exportPart(key: key, ticket: ticket, from: Int(clamping: try reader.number(UInt64.self)))
        case .load: return .load(try reader.entries())
        case .keyCounts: return .move(.keyCounts, from: try reader.number())
        case .weighMovable: return .move(.weigh, from: try reader.number())
        case .exportMovable: return .move(.export, from: try reader.number())
        case .removeMoved: return .move(.remove(through: try reader.time()), from: try reader.number())
        case .database, .wholeContents: throw .invalid
        }
    }
}

extension KeyFilter {
    /// The longest pattern that is forwarded. With a longer one, the asking node gets the keys and matches them itself.
    private static let patternMax = 1 << 10

    fileprivate func write(to writer: inout WireWriter) {
        writer.append(wantsFacts)
        writer.append(key: prefix)
        writer.append(permitted != nil)
        if let permitted {
            writer.append(UInt32(permitted.texts.count))
            for text in permitted.texts { writer.append(key: text) }
        }
        writer.append(kinds != nil)
        if let kinds {
            writer.append(UInt32(kinds.count))
            for kind in kinds { writer.append(kind.rawValue) }
        }
        let isShort = patternText.count <= Self.patternMax
        writer.append(pattern != nil && isShort)
        if pattern != nil, isShort { writer.append(key: patternText) }
        writer.append(isOpen || (pattern != nil && !isShort))
    }

    fileprivate static func read(_ reader: inout WireReader) throws(WireError) -> KeyFilter {
        var filter = KeyFilter()
        filter.wantsFacts = try reader.flag()
        filter.prefix = try reader.key()
        if try reader.flag() { filter.permitted = NamePatterns(try texts(&reader)) }
        if try reader.flag() { filter.kinds = try kinds(&reader) }
        if try reader.flag() {
            let pattern = try reader.key()
            filter.setPattern(pattern.span)
        }
        filter.isOpen = try reader.flag()
        return filter
    }

    private static func texts(_ reader: inout WireReader) throws(WireError) -> [[UInt8]] {
        let count = try reader.count(max: NamePatterns.countMax)
        var texts: [[UInt8]] = []
        for _ in 0..<count { texts.append(try reader.key()) }
        return texts
    }

    private static func kinds(_ reader: inout WireReader) throws(WireError) -> [ValueKind] {
        let count = try reader.count(max: Int(UInt8.max))
        var kinds: [ValueKind] = []
        for _ in 0..<count { kinds.append(try reader.word()) }
        return kinds
    }
}

extension WalkAnswer {
    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 32 + rows.reduce(0) { $0 + $1.key.count + 64 })
        writer.append(UInt64(count))
        writer.append(next != nil)
        if let next { writer.append(next) }
        writer.append(isCut)
        writer.append(UInt32(rows.count))
        for row in rows {
            writer.append(key: row.key)
            writer.append(row.hash)
            writer.append(row.isDecided)
            // Send the kind plus one, or 0 for a row without facts.
            writer.append(row.facts.map { $0.kind.rawValue + 1 } ?? 0)
            guard let facts = row.facts else { continue }
            writer.append(UInt32(clamping: facts.size))
            writer.append(facts.version.time)
            writer.append(facts.version.node)
            writer.append(facts.deadlines.expiresAt)
            writer.append(facts.deadlines.staleUntil)
        }
        // The list of entries comes last and is optional.
        let trailer = footprints.map { [$0] } ?? entries
        if !trailer.isEmpty { writer.append(list: trailer) { $0.append(data: $1) } }
        return writer.bytes
    }

    /// The rows' memory sizes, encoded to travel in the `entries` field, which is unused when rows have facts.
    private var footprints: [UInt8]? {
        guard rows.first?.facts != nil else { return nil }
        var writer = WireWriter()
        for row in rows { writer.append(UInt32(clamping: row.facts?.footprint ?? 0)) }
        return writer.bytes
    }

    private mutating func takeFootprints() throws(WireError) {
        guard rows.first?.facts != nil, let bytes = entries.popLast() else { return }
        var reader = WireReader(bytes.span)
        for index in rows.indices { rows[index].facts?.footprint = Int(try reader.number(UInt32.self)) }
    }

    static func read(_ bytes: [UInt8]) throws(WireError) -> WalkAnswer {
        var reader = WireReader(bytes.span)
        var answer = WalkAnswer()
        answer.count = Int(clamping: try reader.number(UInt64.self))
        if try reader.flag() { answer.next = try reader.number(UInt32.self) }
        answer.isCut = try reader.flag()
        // Each row takes more than one byte, which bounds the count.
        let count = try reader.count(max: reader.remaining)
        for _ in 0..<count { answer.rows.append(try row(&reader)) }
        if reader.remaining > 0 { answer.entries = try reader.entries() }
        try reader.finish()
        try answer.takeFootprints()
        return answer
    }

    private static func row(_ reader: inout WireReader) throws(WireError) -> WalkRow {
        let key = try reader.key()
        let hash = try reader.number(UInt32.self)
        let isDecided = try reader.flag()
        let facts = try facts(&reader)
        return WalkRow(key: key, hash: hash, isDecided: isDecided, facts: facts)
    }

    private static func facts(_ reader: inout WireReader) throws(WireError) -> WalkRow.Facts? {
        let code = try reader.number(UInt8.self)
        guard code > 0 else { return nil }
        guard let kind = ValueKind(rawValue: code - 1) else { throw .invalid }
        let size = Int(try reader.number(UInt32.self))
        let time = try reader.number(UInt64.self)
        let version = Version(time: time, node: try reader.number())
        let expiresAt = try reader.number(UInt64.self)
        let staleUntil = try reader.number(UInt64.self)
        guard expiresAt <= Deadlines.latest, staleUntil <= Deadlines.latest,
            staleUntil == 0 || (expiresAt > 0 && staleUntil >= expiresAt)
        else { throw .invalid }
        return WalkRow.Facts(
            kind: kind, size: size, version: version, deadlines: Deadlines(expiresAt: expiresAt, staleUntil: staleUntil)
        )
    }
}

extension WireWriter {
    fileprivate mutating func append(key: [UInt8]) {
        append(UInt32(key.count))
        append(raw: key)
    }
}

extension WireReader {
    fileprivate mutating func entries() throws(WireError) -> [[UInt8]] {
        let countMax = remaining
        return try list(max: countMax) { reader throws(WireError) in try reader.data() }
    }
}
