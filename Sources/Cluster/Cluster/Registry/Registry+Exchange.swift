import Reactor

/// How two registries become alike: each node pulls what it lacks from the other, a range of keys at a time. It sends
/// the versions it has in the range and gets the records that are newer.
extension Registry {
    /// Equal for registries with the same changes, marks included.
    package var digest: UInt64 {
        all.reduce(0) { digest, record in
            var writer = WireWriter()
            writer.append(record.version.time)
            writer.append(record.version.node)
            writer.append(raw: Array(record.key.utf8))
            return digest ^ XXH3.hash(writer.bytes.span, seed: 0)
        }
    }

    /// What this registry has behind the key `after` (nil: from the first), as much as a message holds.
    package func range(after: String?) -> RegistryRange {
        var (versions, bytes): ([RegistryRange.Item], Int) = ([], 0)
        for record in records(after: after) {
            bytes += record.key.utf8.count + RegistryRange.Item.sizeMax
            guard bytes <= RegistryMessage.recordBytesMax else {
                return RegistryRange(after: after, through: versions.last?.key, items: versions)
            }
            versions.append(RegistryRange.Item(key: record.key, version: record.version))
        }
        return RegistryRange(after: after, through: nil, items: versions)
    }

    /// The records of this registry that whoever sent `range` lacks.
    package func news(for range: RegistryRange) -> RegistryNews {
        var known: [String: RegistryVersion] = [:]
        for item in range.items { known[item.key] = item.version }
        var (news, bytes): ([RegistryRecord], Int) = ([], 0)
        for record in records(after: range.after) {
            if let through = range.through, through.utf8.lexicographicallyPrecedes(record.key.utf8) { break }
            if let version = known[record.key], version >= record.version { continue }
            bytes += record.wireSize
            guard bytes <= RegistryMessage.recordBytesMax else {
                return RegistryNews(records: news, next: news.last?.key)
            }
            news.append(record)
        }
        return RegistryNews(records: news, next: range.through)
    }

    private func records(after key: String?) -> ArraySlice<RegistryRecord> {
        guard let key else { return all[...] }
        let place = all.registryPlace(of: key)
        return all[place...].drop { $0.key == key }
    }
}

/// The versions that a node has of the keys behind `after` up to `through`; nil: from the first, to the last.
package struct RegistryRange: Hashable, Sendable {
    package let after: String?
    package let through: String?
    package let items: [Item]

    package struct Item: Hashable, Sendable {
        package let key: String
        package let version: RegistryVersion

        /// Bytes of a message besides those of the key.
        static let sizeMax = 2 + 8 + 1 + NodeID.lengthMax
    }
}

package struct RegistryNews: Hashable, Sendable {
    package let records: [RegistryRecord]
    /// More may follow behind this key; nil: that was all.
    package let next: String?

    package init(records: [RegistryRecord], next: String? = nil) {
        self.records = records
        self.next = next
    }
}
