import CacheEngine
import Testing

struct PrefixGroupsTests {
    private static func groups(behind prefix: String, _ keys: [(String, Int)]) -> PrefixGroups {
        var groups = PrefixGroups(behind: Array(prefix.utf8))
        for (key, size) in keys { groups.add(Array(key.utf8), size: size, footprint: size) }
        return groups
    }

    private static func text(_ groups: PrefixGroups) -> [String] {
        groups.top(10).map { group in
            "\(String(decoding: group.prefix, as: UTF8.self))\(group.isKey ? "" : "…") \(group.keys) \(group.bytes)"
        }
    }

    private static let keys = [
        ("user:1", 10), ("user:2:cart", 500), ("user:2:name", 5), ("page/home", 90), ("counter", 8), ("end:", 1),
    ]

    @Test func keysAreGroupedUpToTheFirstColonOrSlash() {
        #expect(
            Self.text(Self.groups(behind: "", Self.keys)) == ["user:… 3 515", "page/… 1 90", "counter 1 8", "end: 1 1"])
    }

    @Test func behindAPrefixTheNextPartCounts() {
        let keys = Self.keys.filter { $0.0.hasPrefix("user:") }
        #expect(Self.text(Self.groups(behind: "user:", keys)) == ["user:2:… 2 505", "user:1 1 10"])
    }

    @Test func theLargestValuesAreKept() {
        let groups = Self.groups(behind: "", (0..<100).map { ("key \($0)", $0 * 7 % 100) })
        #expect(groups.largest.map(\.size) == Array((92...99).reversed()))
        #expect(groups.count == 100)
    }
}
