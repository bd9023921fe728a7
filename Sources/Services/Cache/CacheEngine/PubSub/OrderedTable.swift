/// A dictionary that keeps insertion order. Adding, finding and removing take amortised constant time: a removed entry
/// leaves a gap, and the table compacts itself when more than half of it is gaps.
struct OrderedTable<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private struct Entry {
        let key: Key
        var value: Value
    }

    private var entries: [Entry?] = []
    private var indexes: [Key: Int] = [:]

    /// The table is compacted only when it has more gaps than this, and more gaps than entries.
    private static var gapsMin: Int { 8 }

    var count: Int { indexes.count }
    var isEmpty: Bool { indexes.isEmpty }
    var keys: [Key] { entries.compactMap { $0?.key } }

    func contains(_ key: Key) -> Bool { indexes[key] != nil }

    subscript(key: Key) -> Value? { indexes[key].flatMap { entries[$0]?.value } }

    /// Visits every entry in order.
    func visit<Failure: Error>(_ body: (Key, Value) throws(Failure) -> Void) throws(Failure) {
        for entry in entries {
            if let entry { try body(entry.key, entry.value) }
        }
    }

    /// Changes the value of `key` in place, starting from `initial` if the key is new.
    mutating func update<Result>(
        _ key: Key, or initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result {
        let index: Int
        if let known = indexes[key] {
            index = known
        } else {
            index = entries.count
            indexes[key] = index
            entries.append(Entry(key: key, value: initial()))
        }
        return body(&entries[index]!.value)
    }

    /// Changes the value of `key` in place. Returns nil if the key is absent.
    mutating func update<Result>(_ key: Key, _ body: (inout Value) -> Result) -> Result? {
        guard let index = indexes[key] else { return nil }
        return body(&entries[index]!.value)
    }

    /// Removes the entry for `key`. Returns false if the key was absent.
    @discardableResult
    mutating func remove(_ key: Key) -> Bool {
        guard let index = indexes.removeValue(forKey: key) else { return false }
        entries[index] = nil
        if entries.count - indexes.count > max(Self.gapsMin, indexes.count) { closeGaps() }
        return true
    }

    private mutating func closeGaps() {
        entries.removeAll { $0 == nil }
        for (index, entry) in entries.enumerated() { indexes[entry!.key] = index }
    }
}

extension OrderedTable where Value == Void {
    /// Adds `key` at the end. Returns false if the key is already present, in which case it keeps its position.
    mutating func insert(_ key: Key) -> Bool {
        let before = count
        update(key, or: ()) { _ in }
        return count > before
    }
}
