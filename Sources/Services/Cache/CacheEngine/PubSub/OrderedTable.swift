/// A dictionary that keeps insertion order. Adding, finding and removing take amortised constant time: a removed entry
/// leaves a gap, and the table compacts itself when more than half of it is gaps.
struct OrderedTable<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private struct Entry {
        let key: Key
        var value: Value
    }

    private var entries: [Entry?] = []
    private var places: [Key: Int] = [:]

    /// The table is compacted only when it has more gaps than this, and more gaps than entries.
    private static var gapsMin: Int { 8 }

    var count: Int { places.count }
    var isEmpty: Bool { places.isEmpty }
    var keys: [Key] { entries.compactMap { $0?.key } }

    func contains(_ key: Key) -> Bool { places[key] != nil }

    subscript(key: Key) -> Value? { places[key].flatMap { entries[$0]?.value } }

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
        let place: Int
        if let known = places[key] {
            place = known
        } else {
            place = entries.count
            places[key] = place
            entries.append(Entry(key: key, value: initial()))
        }
        return body(&entries[place]!.value)
    }

    /// Changes the value of `key` in place. Returns nil if the key is absent.
    mutating func update<Result>(_ key: Key, _ body: (inout Value) -> Result) -> Result? {
        guard let place = places[key] else { return nil }
        return body(&entries[place]!.value)
    }

    /// Removes the entry for `key`. Returns false if the key was absent.
    @discardableResult
    mutating func remove(_ key: Key) -> Bool {
        guard let place = places.removeValue(forKey: key) else { return false }
        entries[place] = nil
        if entries.count - places.count > max(Self.gapsMin, places.count) { closeGaps() }
        return true
    }

    private mutating func closeGaps() {
        entries.removeAll { $0 == nil }
        for (place, entry) in entries.enumerated() { places[entry!.key] = place }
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
