import Reactor
import Structures

/// When a hash's first field expires, and when its last field does, in milliseconds since 1970. Both times are stored
/// at the end of the hash's header, and they are the only part of the header that the table reads. `FieldDeadlines`
/// describes the rest of the layout.
package struct FieldTimes: Equatable, Sendable {
    /// The earliest deadline of any field. Zero if no field has a deadline, in which case the header omits both times.
    package var first: UInt64 = 0
    /// The latest deadline if every field has one, otherwise zero. The key expires at this time.
    package var end: UInt64 = 0

    /// The offset of the two times in the hash's header, after its layout and salt fields.
    private static let offset = 10
    private static let headerBytes = offset + 16

    package init() {}

    package init(first: UInt64, end: UInt64) {
        self.first = first
        self.end = end
    }

    @inline(__always)
    package init(header: Span<UInt8>) {
        if header.count == Self.headerBytes { read(header) }
    }

    /// Reads the times from a hash that is stored as one `ElementRun`. The header is the first element, and has a
    /// one-byte length prefix.
    @inline(__always)
    init(flat run: Span<UInt8>) {
        if run.count > Self.headerBytes, run[0] == Self.headerBytes { read(run.extracting(1..<Self.headerBytes + 1)) }
    }

    init(_ hash: borrowing Elements) {
        self = hash.isEmpty ? FieldTimes() : hash.withElement(at: 0) { FieldTimes(header: $0) }
    }

    private mutating func read(_ header: Span<UInt8>) {
        for index in Self.offset..<Self.offset + 8 {
            first = first << 8 | UInt64(header[index])
            end = end << 8 | UInt64(header[index + 8])
        }
    }
}

extension CacheRecord {
    /// The times of a hash's field deadlines. Both are zero for other kinds of value.
    @inline(__always)
    var fieldTimes: FieldTimes { flags.kind == ValueKind.hash.rawValue ? timesOfHash : FieldTimes() }

    @inline(never)
    private var timesOfHash: FieldTimes { flags.hasTree ? tree.fieldTimes : FieldTimes(flat: value) }
}

extension CacheTable {
    /// Updates the cached field deadlines of a hash. Call it after the value of a record has changed.
    @inline(__always)
    mutating func noteFieldTimes(of record: CacheRecord) {
        guard record.flags.kind == ValueKind.hash.rawValue else { return }
        if record.flags.hasTree { record.tree.fieldTimes = FieldTimes(record.tree.elements) }
        if record.fieldTimes.first != 0 { maintenance.noteFieldDeadline() }
    }
}

extension ShardKeyspace {
    /// Takes the keys of hashes with expired fields. The caller removes the fields with a command, so that the removal
    /// is replicated like any write.
    package func takeDueHashes(countMax: Int) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        while keys.count < countMax, let key = box.contents.table.maintenance.takeDueHash() { keys.append(key) }
        return keys
    }
}
