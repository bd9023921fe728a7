package import CacheEngine
import Reactor

extension Keyspace {
    /// The encoding that Redis would choose for the present members of a structure. Nil for a string.
    package func encoding(of key: Span<UInt8>, _ kind: ValueKind) throws(CommandError) -> String? {
        let lengthMax = StructureHeader.compactLengthMax
        switch kind {
        case .bytes: return nil
        case .list: return "quicklist"
        case .stream: return "stream"
        case .document: return "raw"
        case .set: return try read(SetValue.self, key, isCounted: false).hasOnlyIntegers ? "intset" : "hashtable"
        case .hash:
            let table = try read(HashValue.self, key, isCounted: false).table
            var isCompact = !table.isHashed
            table.forEach(in: 0..<table.count) { field, value in
                isCompact = isCompact && max(field.count, value.count) <= lengthMax
                return isCompact
            }
            return isCompact ? "listpack" : "hashtable"
        case .sortedSet:
            let set = try read(SortedSetValue.self, key, isCounted: false)
            var isCompact = !set.isHashed
            set.forEach(in: 0..<set.count) { member, _ in
                isCompact = isCompact && member.count <= lengthMax
                return isCompact
            }
            return isCompact ? "listpack" : "skiplist"
        }
    }
}
