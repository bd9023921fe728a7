/// Groups keys by prefix to show what fills the cache. A pure core.
///
/// All keys start with a common prefix. A group's prefix extends that up to the next `:` or `/`, and a key without
/// either character is a group of its own. Once there are `groupsMax` groups, new groups are ignored.
package struct PrefixGroups: Sendable {
    package struct Group: Equatable, Sendable {
        package let prefix: [UInt8]
        /// True if the group is a single key, and `prefix` is all of it.
        package fileprivate(set) var isKey: Bool
        package var keys = 0
        /// The memory that the group's keys and values take.
        package var bytes = 0
    }

    package struct Item: Equatable, Sendable {
        package let key: [UInt8]
        package let size: Int
    }

    private static let groupsMax = 10_000
    private static let largestMax = 8

    /// Length of the common prefix.
    private let length: Int
    private var groups: [[UInt8]: Group] = [:]
    package private(set) var count = 0
    /// The largest entries seen so far, in descending order of size.
    package private(set) var largest: [Item] = []

    /// All keys that are added must start with `prefix`.
    package init(behind prefix: [UInt8]) { length = prefix.count }

    /// Counts one entry. `size` is the size of its value, and `footprint` is the total memory that the entry uses.
    package mutating func add(_ key: [UInt8], size: Int, footprint: Int) {
        count += 1
        let end = key[length...].firstIndex { $0 == UInt8(ascii: ":") || $0 == UInt8(ascii: "/") }
        let isKey = end.map { $0 == key.count - 1 } ?? true
        let prefix = end.map { Array(key[...$0]) } ?? key
        if groups[prefix] != nil || groups.count < Self.groupsMax {
            var group = groups.removeValue(forKey: prefix) ?? Group(prefix: prefix, isKey: isKey)
            group.isKey = group.isKey && isKey
            group.keys += 1
            group.bytes += footprint
            groups[prefix] = group
        }
        rankAmongLargest(Item(key: key, size: size))
    }

    private mutating func rankAmongLargest(_ item: Item) {
        guard largest.count < Self.largestMax || item.size > largest[largest.count - 1].size else { return }
        let index = largest.firstIndex { $0.size < item.size } ?? largest.endIndex
        largest.insert(item, at: index)
        if largest.count > Self.largestMax { largest.removeLast() }
    }

    /// The groups that use the most memory, largest first.
    package func top(_ count: Int) -> [Group] {
        let sorted = groups.values.sorted { left, right in
            left.bytes == right.bytes
                ? left.prefix.lexicographicallyPrecedes(right.prefix) : left.bytes > right.bytes
        }
        return Array(sorted.prefix(count))
    }
}
