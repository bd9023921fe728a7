import Reactor

/// The registry's values at one moment, readable on any thread. Immutable: the next view replaces it.
package struct RegistryView: Sendable {
    /// The records that have a value, sorted by key bytes.
    package let records: [RegistryRecord]

    package init(_ records: [RegistryRecord] = []) {
        self.records = records
    }

    package subscript(key: String) -> RegistryRecord? {
        let index = records.registryIndex(of: key)
        return index < records.count && records[index].key == key ? records[index] : nil
    }

    /// The records whose keys begin with `prefix`, sorted by key.
    package func entries(prefix: String) -> ArraySlice<RegistryRecord> {
        let rest = records[records.registryIndex(of: prefix)...]
        return rest.prefix { $0.key.utf8.starts(with: prefix.utf8) }
    }
}

extension [RegistryRecord] {
    /// The index of the first record whose key is not below `key`.
    func registryIndex(of key: String) -> Int {
        partitioningIndex { !$0.key.utf8.lexicographicallyPrecedes(key.utf8) }
    }
}
