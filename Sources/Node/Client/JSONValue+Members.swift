import Reactor

// Members of a node's answer, with defaults for those that an older node leaves out.
extension JSONValue {
    /// The strings of an array. Empty if there is no such member.
    func strings(_ name: String) -> [String] {
        var strings: [String] = []
        guard var elements = member(name)?.elements else { return [] }
        while let element = elements.next() { strings.append(element.string ?? "") }
        return strings
    }

    /// Zero if there is no such member.
    func count(_ name: String) -> Int { member(name)?.integer(as: Int.self) ?? 0 }
}
