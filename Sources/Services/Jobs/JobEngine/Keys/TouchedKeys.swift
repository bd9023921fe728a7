/// The keys that an entry has touched, in that order, which is the same on every copy.
struct TouchedKeys {
    private var ordered: [KeyTable.Key] = []
    private var known: Set<KeyTable.Key> = []

    var isEmpty: Bool { ordered.isEmpty }

    mutating func add(_ key: KeyTable.Key) { if known.insert(key).inserted { ordered.append(key) } }

    mutating func take() -> [KeyTable.Key] {
        guard !ordered.isEmpty else { return [] }
        defer { self = TouchedKeys() }
        return ordered
    }
}
