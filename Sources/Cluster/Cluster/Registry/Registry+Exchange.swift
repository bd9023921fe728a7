import Reactor

/// Anti-entropy between two registries. Each node pulls from the other, one key range at a time: it sends its versions
/// for the range and gets back the newer records.
extension Registry {
    /// Equal for registries with the same changes, including tombstones.
    package var digest: UInt64 {
        all.reduce(0) { digest, record in
            var writer = WireWriter()
            writer.append(record.version.time)
            writer.append(record.version.node)
            writer.append(raw: Array(record.key.utf8))
            return digest ^ XXH3.hash(writer.bytes.span, seed: 0)
        }
    }

    /// The versions of the keys that follow `after` (all keys if nil), as many as fit in a message.
    package func range(after: String?) -> RegistryRange {
        var versions: [RegistryRange.Item] = []
        var bytes = 0
        for record in records(after: after) {
            bytes += record.key.utf8.count + RegistryRange.Item.sizeMax
            guard bytes <= RegistryMessage.recordBytesMax else {
                return RegistryRange(after: after, through: versions.last?.key, items: versions)
            }
            versions.append(RegistryRange.Item(key: record.key, version: record.version))
        }
        return RegistryRange(after: after, through: nil, items: versions)
    }

    /// The records that the sender of `range` lacks.
    package func missingRecords(for range: RegistryRange) -> RegistryDelta {
        var known: [String: RegistryVersion] = [:]
        for item in range.items { known[item.key] = item.version }
        var delta: [RegistryRecord] = []
        var bytes = 0
        for record in records(after: range.after) {
            if let through = range.through, through.utf8.lexicographicallyPrecedes(record.key.utf8) { break }
            if let version = known[record.key], version >= record.version { continue }
            bytes += record.wireSize
            guard bytes <= RegistryMessage.recordBytesMax else {
                return RegistryDelta(records: delta, next: delta.last?.key)
            }
            delta.append(record)
        }
        return RegistryDelta(records: delta, next: range.through)
    }

    private func records(after key: String?) -> ArraySlice<RegistryRecord> {
        guard let key else { return all[...] }
        let index = all.registryIndex(of: key)
        return all[index...].drop { $0.key == key }
    }
}

/// A node's versions of the keys above `after`, up to and including `through`. A nil bound leaves that end open.
package struct RegistryRange: Hashable, Sendable {
    package let after: String?
    package let through: String?
    package let items: [Item]

    package struct Item: Hashable, Sendable {
        package let key: String
        package let version: RegistryVersion

        /// The most bytes that an item takes in a message, excluding its key.
        static let sizeMax = 2 + 8 + 1 + NodeID.lengthMax
    }
}

package struct RegistryDelta: Hashable, Sendable {
    package let records: [RegistryRecord]
    /// The key to continue after, or nil if the exchange is complete.
    package let next: String?

    package init(records: [RegistryRecord], next: String? = nil) {
        self.records = records
        self.next = next
    }
}
