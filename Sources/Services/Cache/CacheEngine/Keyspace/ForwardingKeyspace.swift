package import Structures

/// A keyspace that has no entries of its own, and passes each call on to the keyspace that has the key.
package protocol ForwardingKeyspace: Keyspace {
    func keyspace(of key: Span<UInt8>) -> any Keyspace
}

extension ForwardingKeyspace {
    package func read(_ key: Span<UInt8>, isCounted: Bool, _ body: (Span<UInt8>) -> Void) -> EntryFacts? {
        keyspace(of: key).read(key, isCounted: isCounted, body)
    }

    package func value(of key: Span<UInt8>, isCounted: Bool) -> (kind: ValueKind, value: StoredEntry.Value)? {
        keyspace(of: key).value(of: key, isCounted: isCounted)
    }

    package func facts(of key: Span<UInt8>, isCounted: Bool) -> EntryFacts? {
        keyspace(of: key).facts(of: key, isCounted: isCounted)
    }

    package func peek(at key: Span<UInt8>, _ body: (Span<UInt8>) -> Void) { keyspace(of: key).peek(at: key, body) }

    package func recordUse(_ key: Span<UInt8>) -> Bool { keyspace(of: key).recordUse(key) }

    package func copy(of key: Span<UInt8>, isCounted: Bool) -> StoredEntry? {
        keyspace(of: key).copy(of: key, isCounted: isCounted)
    }

    package func put(
        _ key: Span<UInt8>, _ value: CacheValue, _ deadlines: Deadlines, keepsDeadlines: Bool, condition: CacheCondition
    ) throws(CacheError) -> PutOutcome {
        try keyspace(of: key).put(key, value, deadlines, keepsDeadlines: keepsDeadlines, condition: condition)
    }

    package func restore(_ key: Span<UInt8>, _ entry: StoredEntry?) { keyspace(of: key).restore(key, entry) }

    package func store(_ key: Span<UInt8>, _ entry: StoredEntry) throws(CacheError) {
        try keyspace(of: key).store(key, entry)
    }

    package func store(_ key: Span<UInt8>, moved entry: StoredEntry) throws(CacheError) {
        try keyspace(of: key).store(key, moved: entry)
    }

    package func checkDisk(for key: Span<UInt8>) throws(CacheError) { try keyspace(of: key).checkDisk(for: key) }

    package func remove(_ key: Span<UInt8>) -> Bool { keyspace(of: key).remove(key) }

    package func hidesUnproven(_ key: Span<UInt8>) -> Bool { keyspace(of: key).hidesUnproven(key) }

    package func setDeadlines(_ key: Span<UInt8>, _ deadlines: Deadlines) throws(CacheError) -> Bool {
        try keyspace(of: key).setDeadlines(key, deadlines)
    }

    package func increment(_ key: Span<UInt8>, by amount: Int64) throws(CacheError) -> Int64 {
        try keyspace(of: key).increment(key, by: amount)
    }

    package func overwrite(_ key: Span<UInt8>, from offset: Int, with bytes: Span<UInt8>) throws(CacheError) -> Int {
        try keyspace(of: key).overwrite(key, from: offset, with: bytes)
    }

    package func structure(_ key: Span<UInt8>, _ kind: ValueKind, isCounted: Bool) throws(CacheError) -> Elements? {
        try keyspace(of: key).structure(key, kind, isCounted: isCounted)
    }

    package func edit(
        _ key: Span<UInt8>, _ kind: ValueKind, growth: Int, _ body: (inout Elements) -> Void
    ) throws(CacheError) {
        try keyspace(of: key).edit(key, kind, growth: growth, body)
    }
}
