package import CacheEngine
import Cluster
package import Reactor
package import Web

/// Which keys a search is after.
package struct KeyFilter: Sendable {
    /// The keys that the caller may have; nil: all.
    package var permitted: NamePatterns?
    /// With which keys begin.
    var prefix: [UInt8] = []
    /// Nil: any key.
    private(set) var pattern: GlobPattern?
    private(set) var patternText: [UInt8] = []
    /// There is a pattern that is not here: nothing is decided.
    var isOpen = false
    /// Nil: values of any kind.
    package var kinds: [ValueKind]?
    /// Not the keys alone are asked for.
    package var wantsFacts = false

    package init() {}

    /// Bytes that go along with each question.
    var byteCount: Int { prefix.count + patternText.count + 64 }

    /// Redis looks at `*` before it compares: so it alone matches the empty key too.
    package mutating func setPattern(_ pattern: Span<UInt8>) {
        let isAll = pattern.count == 1 && pattern[0] == UInt8(ascii: "*")
        self.pattern = isAll ? nil : GlobPattern(pattern, textMax: CacheKey.lengthMax)
        patternText = isAll ? [] : [UInt8](span: pattern)
    }

    /// Nil: it is not decided yet, and there is no more `work`.
    package func matches(_ key: Span<UInt8>, _ attempt: inout GlobPattern.Attempt, work: inout Int) -> Bool? {
        if let permitted, !permitted.contain(key) { return false }
        guard !isOpen else { return nil }
        guard let pattern else { return true }
        return pattern.matches(key, &attempt, work: &work)
    }
}

extension KeyFilter {
    /// Returns the row for an entry, or nil if the filter rejects it.
    func row(
        of entry: borrowing CacheEntry, _ hash: UInt32, work: inout Int
    ) -> WalkRow? {
        if let kinds, !kinds.contains(entry.kind) { return nil }
        let name = DatabaseID.name(of: entry.key)
        guard name.hasPrefix(prefix) else { return nil }
        var attempt = GlobPattern.Attempt()
        let isMatch = matches(name, &attempt, work: &work)
        guard isMatch ?? true else { return nil }
        let facts = WalkRow.Facts(
            kind: entry.kind, size: entry.valueLength, version: entry.version, deadlines: entry.deadlines,
            footprint: entry.facts.footprint)
        return WalkRow(
            key: [UInt8](span: name), hash: hash, isDecided: isMatch != nil, facts: wantsFacts ? facts : nil)
    }
}
