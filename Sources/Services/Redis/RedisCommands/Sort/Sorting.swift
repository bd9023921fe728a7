package import CacheEngine
import Cluster
package import Reactor
import Structures

/// One call of SORT or SORT_RO.
package struct Sorting {
    private let request: SortRequest
    private let keys: any Keyspace
    private let database: DatabaseID
    private let bytesMax: Int
    /// Items, weights and results are all copied, and together may take `bytesMax`.
    private var copied = 0

    /// The memory of an array beside its bytes.
    private static let copyOverhead = 48

    /// If the request `readsOtherKeys`, `keys` must reach the whole database.
    package static func run(
        _ request: SortRequest, _ keys: any Keyspace, _ arguments: Arguments
    ) throws(CommandError) -> Reply {
        var sorting = Sorting(
            request: request, keys: keys, database: DatabaseID(of: arguments[1]), bytesMax: keys.repeatedBytesMax)
        let results = try sorting.results(for: sorting.items(of: arguments[1]))
        guard let destination = request.destination else {
            return .array(results.map { $0.map { .bytes($0) } ?? .null })
        }
        var list = ListValue(Elements())
        for result in results {
            let item = result ?? []
            list.push(item.span, atEnd: true)
        }
        try keys.replace(arguments[destination], with: list)
        return .integer(list.count)
    }

    /// In their final order, and within the limit.
    private mutating func items(of key: Span<UInt8>) throws(CommandError) -> [[UInt8]] {
        let request = request
        let kind = keys.facts(of: key)?.kind
        // A set has no order of its own to store.
        let sortsAnyway = !request.sorts && kind == .set && request.destination != nil
        let sorts = request.sorts || sortsAnyway
        let isReversed = !sorts && request.isDescending
        func ranks(among count: Int) -> Range<Int> {
            let range = sorts ? 0..<count : request.range(among: count)
            return isReversed ? count - range.upperBound..<count - range.lowerBound : range
        }
        var items = [[UInt8]]()
        var copied = 0
        func keep(_ item: Span<UInt8>) -> Bool {
            items.append([UInt8](span: item))
            copied += item.count + Self.copyOverhead
            return copied <= bytesMax
        }
        if kind == .set {
            let set = try keys.read(SetValue.self, key)
            set.forEachMember(in: sorts ? nil : request.range(among: set.count), keep)
        } else if kind == .sortedSet {
            let set = try keys.read(SortedSetValue.self, key)
            set.forEach(in: ranks(among: set.count), reversed: isReversed) { member, _ in keep(member) }
        } else {
            let list = try keys.read(ListValue.self, key)
            list.elements.forEach(in: ranks(among: list.count), reversed: isReversed, keep)
        }
        try charge(copied)
        guard sorts else { return items }
        let pattern = sortsAnyway ? .item : request.weight ?? .item
        let order = request.isAlphabetic || sortsAnyway ? try byText(items, pattern) : try byNumber(items, pattern)
        return order[request.range(among: order.count)].map { items[$0] }
    }

    private mutating func byText(_ items: [[UInt8]], _ pattern: SortPattern) throws(CommandError) -> [Int] {
        var weights: [[UInt8]?] = []
        for item in items { weights.append(try value(of: pattern, for: item)) }
        return order(of: items) { left, right in
            guard let first = weights[left], let second = weights[right] else {
                return weights[left] == weights[right] ? nil : weights[left] == nil
            }
            return first == second ? nil : first.span.precedes(second.span)
        }
    }

    private mutating func byNumber(_ items: [[UInt8]], _ pattern: SortPattern) throws(CommandError) -> [Int] {
        var weights: [Double] = []
        for item in items {
            let text = try value(of: pattern, for: item) ?? []
            guard let weight = Double(lenient: text.span, checksRange: true) else {
                throw CommandError("ERR One or more scores can't be converted into double")
            }
            weights.append(weight)
        }
        return order(of: items) { weights[$0] == weights[$1] ? nil : weights[$0] < weights[$1] }
    }

    /// `precedes` returns nil for equal weights, and then the items themselves decide.
    private func order(of items: [[UInt8]], by precedes: (Int, Int) -> Bool?) -> [Int] {
        items.indices.sorted { first, second in
            let (left, right) = request.isDescending ? (second, first) : (first, second)
            return precedes(left, right) ?? items[left].lexicographicallyPrecedes(items[right])
        }
    }

    private mutating func results(for items: [[UInt8]]) throws(CommandError) -> [[UInt8]?] {
        guard !request.outputs.isEmpty else { return items }
        var results: [[UInt8]?] = []
        for item in items {
            for pattern in request.outputs {
                results.append(try value(of: pattern, for: item))
                try charge(Self.copyOverhead + (pattern.readsKeys ? 0 : item.count))
            }
        }
        return results
    }

    private mutating func value(of pattern: SortPattern, for item: [UInt8]) throws(CommandError) -> [UInt8]? {
        let value = pattern.value(for: item, in: keys, database)
        if pattern.readsKeys { try charge(value?.count ?? 0) }
        return value
    }

    private mutating func charge(_ bytes: Int) throws(CommandError) {
        copied += bytes
        guard copied <= bytesMax else {
            throw CommandError("ERR SORT works on at most \(bytesMax >> 20) MiB of items and values")
        }
    }
}
