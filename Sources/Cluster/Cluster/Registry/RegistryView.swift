import Reactor

/// The registry's values at one moment, readable on any thread. Immutable: the next view replaces it.
package struct RegistryView: Sendable {
    /// The records that have a value, sorted by key bytes.
    package let records: [RegistryRecord]

    package init(_ records: [RegistryRecord] = []) {
        self.records = records
    }

    package subscript(key: String) -> RegistryRecord? {
        let place = records.registryPlace(of: key)
        return place < records.count && records[place].key == key ? records[place] : nil
    }

    /// The records whose keys begin with `prefix`, sorted by key.
    package func entries(prefix: String) -> ArraySlice<RegistryRecord> {
        let rest = records[records.registryPlace(of: prefix)...]
        return rest.prefix { $0.key.utf8.starts(with: prefix.utf8) }
    }
}

extension [RegistryRecord] {
    /// The index of the first record whose key is not below `key`.
    func registryPlace(of key: String) -> Int {
        partitioningIndex { !$0.key.utf8.lexicographicallyPrecedes(key.utf8) }
    }
}
