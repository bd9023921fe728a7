package import Reactor

/// The audit log: the latest changes that this node has made or learnt of, with their authors.
///
/// Keys under `state/` are notes that nodes write to each other; they are not logged.
package struct ChangeLog: Sendable {
    /// Sorted by `place`, oldest first.
    package private(set) var records: [RegistryRecord] = []

    package static let countMax = 10_000
    /// A longer value is left out: the log is written to disk with each change.
    package static let valueBytesMax = 256
    package static let statePrefix = "state/"

    /// Orders the changes of all nodes, and distinguishes changes made at the same time.
    package struct Place: Hashable, Comparable, Sendable {
        package let version: RegistryVersion
        package let key: String

        package init(version: RegistryVersion, key: String) {
            self.version = version
            self.key = key
        }

        package static func < (left: Place, right: Place) -> Bool {
            guard left.version == right.version else { return left.version < right.version }
            return left.key.utf8.lexicographicallyPrecedes(right.key.utf8)
        }
    }

    package init() {}

    package mutating func append(_ changes: [RegistryRecord]) {
        for var record in changes where !record.key.utf8.starts(with: Self.statePrefix.utf8) {
            if let value = record.value, value.count > Self.valueBytesMax { record.value = [] }
            // Search from the end, where new records usually belong.
            let before = records.lastIndex { $0.place <= record.place }
            if let before, records[before].place == record.place { continue }
            records.insert(record, at: before.map { $0 + 1 } ?? 0)
        }
        if records.count > Self.countMax { records.removeFirst(records.count - Self.countMax) }
    }

    /// Logs a change to something outside the registry. A key that is too long for a record is cut.
    package mutating func logChange(_ key: String, _ value: [UInt8]?, by author: String, at node: NodeID, now: WallTime)
    {
        var key = key
        while key.utf8.count > RegistryLimits.keyBytes { key.unicodeScalars.removeLast() }
        // Changes within one millisecond keep their order.
        let time = records.last { $0.version.wall == now }.map { $0.version.time + 1 } ?? now.hybrid
        append([
            RegistryRecord(key: key, value: value, version: RegistryVersion(time: time, node: node), author: author)
        ])
    }

    /// A page of one node's log, newest first.
    package struct Page: Hashable, Sendable {
        package var records: [RegistryRecord]
        /// Whether older changes exist.
        package var isCut: Bool

        package init(records: [RegistryRecord], isCut: Bool) {
            self.records = records
            self.isCut = isCut
        }
    }

    /// The newest changes before `place`, or overall if it is nil. Returns at most `limit`, and no more than fit in a
    /// message.
    package func page(before place: Place?, limit: Int) -> Page {
        let end = place.map { place in records.lastIndex { $0.place < place }.map { $0 + 1 } ?? 0 } ?? records.count
        var chosen: [RegistryRecord] = []
        var bytes = 0
        for record in records[..<end].reversed() {
            bytes += record.wireSize
            guard chosen.count < limit, bytes <= RegistryMessage.recordBytesMax else {
                return Page(records: chosen, isCut: true)
            }
            chosen.append(record)
        }
        return Page(records: chosen, isCut: false)
    }

    /// Merges pages from several nodes, dropping duplicates. A truncated page may omit changes older than its last
    /// record, so the result stops there.
    package static func merge(_ pages: [Page], limit: Int) -> Page {
        let floor = pages.filter(\.isCut).compactMap { $0.records.last?.place }.max()
        var merged: [RegistryRecord] = []
        for record in pages.flatMap(\.records).sorted(by: { $0.place > $1.place }) {
            if let floor, record.place < floor { break }
            if merged.last?.place != record.place { merged.append(record) }
        }
        return Page(records: Array(merged.prefix(limit)), isCut: floor != nil || merged.count > limit)
    }
}

extension RegistryRecord {
    package var place: ChangeLog.Place { ChangeLog.Place(version: version, key: key) }
}
