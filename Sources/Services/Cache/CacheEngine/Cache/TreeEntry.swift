import Cluster
import Reactor
import Replication
import Structures

/// A long structure (such as a list or hash) outside any table, sent in parts to a peer, a snapshot or a backup.
/// Sending it whole would stall the loops of both sender and receiver, and limit it to the size of a message.
///
/// Later writes do not affect the sender's value, since `Elements` is copy-on-write. The receiver adds the parts in
/// order.
package struct TreeEntry: ReplicaTree {
    private(set) var key: [UInt8] = []
    private(set) var kind = ValueKind.bytes
    private(set) var deadlines = Deadlines.none
    private(set) var elements = Elements()
    /// The number of elements that the structure has once all parts have arrived.
    private var total = 0

    /// Snapshots and backups cut longer structures into parts of this many bytes.
    package static let partBytes = 64 << 10

    /// Creates an empty entry, ready to receive parts.
    package init() {}

    init(_ record: CacheRecord) {
        key = [UInt8](span: record.key)
        kind = record.kind
        deadlines = record.deadlines
        elements = record.tree.elements
        elements.journal = nil
        total = elements.count
    }

    package var isWhole: Bool { total > 0 && elements.count == total }
    package var footprint: Int { elements.footprint }

    /// The elements from `start` on, encoded by `EntryCodec`, and the start of the next part if there is one.
    package func part(from start: Int, bytesMax: Int) -> (bytes: [UInt8], next: Int?) {
        let (run, end) = elements.part(from: min(start, total), bytesMax: bytesMax)
        let bytes = EntryCodec.encode(
            key: key.span, run.span, CacheMetadata(kind: kind, deadlines: deadlines),
            kind == .hash ? FieldTimes(elements) : FieldTimes(), part: EntryCodec.Part(start: start, total: total))
        return (bytes, end < total ? end : nil)
    }

    /// Adds the next part. A first part starts over, and a repeated part is ignored. Returns false if a part is missing
    /// or malformed.
    package mutating func add(part bytes: Span<UInt8>) -> Bool {
        guard let parts = try? EntryCodec.Parts(bytes), let part = parts.part else { return false }
        if part.start == 0 {
            key = [UInt8](span: parts.key)
            kind = parts.kind
            deadlines = parts.deadlines
            elements = Elements()
            total = part.total
        }
        guard part.total == total, parts.key.isEqual(to: key.span), part.start <= elements.count else { return false }
        return part.start < elements.count || (elements.append(run: parts.value) && elements.count <= total)
    }
}
