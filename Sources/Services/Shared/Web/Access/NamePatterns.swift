import Reactor

/// The keys, channels or queues that a token is bound to: names that match one of several patterns (`GlobPattern`).
///
/// Most patterns are a prefix and a star; those are compared as prefixes.
package struct NamePatterns: Sendable {
    private struct Pattern: Sendable {
        /// As it stands in the tokens file.
        let text: [UInt8]
        let glob: GlobPattern
        /// Set only if the pattern is a literal prefix followed by `*`.
        let prefix: [UInt8]?
    }

    private let patterns: [Pattern]
    /// Whether one of the patterns is just `*`.
    package let meansAll: Bool

    package static let countMax = 64
    /// The maximum length of a pattern in bytes. Matching costs at most the name's length times the pattern's.
    static let lengthMax = 256

    init(_ texts: [String]) { self.init(texts.map { Array($0.utf8) }) }

    package init(_ texts: [[UInt8]]) {
        precondition(texts.count <= Self.countMax, "\(texts.count) patterns")
        patterns = texts.map { Pattern(text: $0, glob: GlobPattern($0.span), prefix: Self.prefix(of: $0)) }
        meansAll = patterns.contains { $0.prefix?.isEmpty ?? false }
    }

    package var texts: [[UInt8]] { patterns.map(\.text) }

    private static func prefix(of pattern: [UInt8]) -> [UInt8]? {
        guard pattern.last == UInt8(ascii: "*") else { return nil }
        let prefix = Array(pattern.dropLast())
        return prefix.contains { isSpecial($0) } ? nil : prefix
    }

    private static func isSpecial(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "*") || byte == UInt8(ascii: "?") || byte == UInt8(ascii: "[")
            || byte == UInt8(ascii: "\\")
    }

    /// Whether `name` matches any pattern.
    package func contain(_ name: Span<UInt8>) -> Bool {
        for pattern in patterns {
            if let prefix = pattern.prefix {
                if name.hasPrefix(prefix.span) { return true }
            } else if pattern.glob.matches(name) {
                return true
            }
        }
        return false
    }

    /// Whether every name that begins with `prefix` is certain to match. Only patterns that are a prefix and a star are
    /// considered.
    package func containAll(beginningWith prefix: Span<UInt8>) -> Bool {
        patterns.contains { pattern in
            guard let own = pattern.prefix else { return false }
            return prefix.hasPrefix(own.span)
        }
    }

    /// Whether every name that matches `pattern` is certain to match these patterns: it equals one of them, or they
    /// cover its literal prefix.
    package func containAll(matching pattern: Span<UInt8>) -> Bool {
        if patterns.contains(where: { pattern.isEqual(to: $0.text.span) }) { return true }
        let plain = pattern.indices.first { Self.isSpecial(pattern[$0]) } ?? pattern.count
        return containAll(beginningWith: pattern.extracting(first: plain))
    }
}
