package import Cluster
package import Reactor
package import Structures

/// Passes the calls of one command on to another keyspace, and records what they actually changed. Keyspace events are
/// derived from these records, so command handlers do not have to emit events themselves.
package final class ObservedKeyspace: ForwardingKeyspace {
    package struct Effect {
        package enum Kind: Equatable {
            /// A value was stored. `setsDeadline` is true if the write gave the key a time to live.
            case written(setsDeadline: Bool)
            /// A structure was edited, and had these numbers of elements before and after. If `after` is zero, the key
            /// is gone.
            case edited(before: Int, after: Int)
            case removed
            case deadlineSet
            case deadlineRemoved
        }

        package let key: [UInt8]
        package let kind: Kind
        /// The key did not exist before.
        package let isNew: Bool
    }

    fileprivate let base: any Keyspace
    package private(set) var effects: [Effect] = []

    package init(_ base: any Keyspace) { self.base = base }

    package var now: UInt64 { base.now }
    package var valueMax: Int { base.valueMax }
    package var budget: Int { base.budget }
    package var isInPlace: Bool { base.isInPlace }
    package var batch: WriteBatch { base.batch }

    package func beginBatch(in database: DatabaseID) { base.beginBatch(in: database) }
    package func endBatch() { base.endBatch() }

    package func keyspace(of key: Span<UInt8>) -> any Keyspace { base }

    package func put(
        _ key: Span<UInt8>, _ value: CacheValue, _ deadlines: Deadlines, keepsDeadlines: Bool, condition: CacheCondition
    ) throws(CacheError) -> PutOutcome {
        let isNew = isAbsent(key)
        let outcome = try base.put(key, value, deadlines, keepsDeadlines: keepsDeadlines, condition: condition)
        if case .failed = outcome { return outcome }
        note(key, .written(setsDeadline: deadlines.expiresAt != 0), isNew: isNew)
        return outcome
    }

    package func putPairs(of words: Arguments) throws(CacheError) {
        let indexes = stride(from: 1, to: words.count, by: 2)
        var absent = Set(indexes.filter { isAbsent(words[$0]) }.map { [UInt8](span: words[$0]) })
        try base.putPairs(of: words)
        for index in indexes {
            note(words[index], .written(setsDeadline: false), isNew: absent.remove([UInt8](span: words[index])) != nil)
        }
    }

    package func store(_ key: Span<UInt8>, _ entry: StoredEntry) throws(CacheError) {
        try write(key) { () throws(CacheError) in try base.store(key, entry) }
    }

    package func store(_ key: Span<UInt8>, moved entry: StoredEntry) throws(CacheError) {
        try write(key) { () throws(CacheError) in try base.store(key, moved: entry) }
    }

    package func increment(_ key: Span<UInt8>, by amount: Int64) throws(CacheError) -> Int64 {
        try write(key) { () throws(CacheError) in try base.increment(key, by: amount) }
    }

    package func overwrite(_ key: Span<UInt8>, from offset: Int, with bytes: Span<UInt8>) throws(CacheError) -> Int {
        try write(key) { () throws(CacheError) in try base.overwrite(key, from: offset, with: bytes) }
    }

    package func remove(_ key: Span<UInt8>) -> Bool {
        guard base.remove(key) else { return false }
        note(key, .removed)
        return true
    }

    package func setDeadlines(_ key: Span<UInt8>, _ deadlines: Deadlines) throws(CacheError) -> Bool {
        let hadDeadline = (base.facts(of: key)?.deadlines.expiresAt ?? 0) != 0
        guard try base.setDeadlines(key, deadlines) else { return false }
        if deadlines.expiresAt != 0 {
            note(key, isAbsent(key) ? .removed : .deadlineSet)
        } else if hadDeadline {
            note(key, .deadlineRemoved)
        }
        return true
    }

    package func edit(
        _ key: Span<UInt8>, _ kind: ValueKind, growth: Int, _ body: (inout Elements) -> Void
    ) throws(CacheError) {
        var before = 0
        var after = 0
        var isChanged = false
        try base.edit(key, kind, growth: growth) { elements in
            let revision = elements.revision
            before = elements.count
            body(&elements)
            after = elements.count
            isChanged = elements.revision != revision
        }
        if isChanged, before + after > 0 { note(key, .edited(before: before, after: after), isNew: before == 0) }
    }

    private func write<Result>(_ key: Span<UInt8>, _ body: () throws(CacheError) -> Result) throws(CacheError) -> Result
    {
        let isNew = isAbsent(key)
        let result = try body()
        note(key, .written(setsDeadline: false), isNew: isNew)
        return result
    }

    private func isAbsent(_ key: Span<UInt8>) -> Bool { base.facts(of: key) == nil }

    private func note(_ key: Span<UInt8>, _ kind: Effect.Kind, isNew: Bool = false) {
        effects.append(Effect(key: [UInt8](span: key), kind: kind, isNew: isNew))
    }
}

extension Keyspace {
    /// Whether this is a `NodeKeyspace`, or an `ObservedKeyspace` that wraps a `NodeKeyspace`.
    package var reachesAllLoops: Bool { type(of: (self as? ObservedKeyspace)?.base ?? self) == NodeKeyspace.self }
}
