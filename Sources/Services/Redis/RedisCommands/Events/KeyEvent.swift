/// One keyspace event, before it becomes messages.
package struct KeyEvent {
    package let type: KeyEventTypes
    package let name: String
    /// With the prefix of its database.
    package let key: [UInt8]

    package init(_ type: KeyEventTypes, _ name: String, _ key: [UInt8]) {
        self.type = type
        self.name = name
        self.key = key
    }
}

/// The value of `notify-keyspace-events`: which events are published, and on which channels.
package struct KeyEventTypes: OptionSet, Sendable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static let generic = KeyEventTypes(rawValue: 1 << 0)
    package static let string = KeyEventTypes(rawValue: 1 << 1)
    package static let list = KeyEventTypes(rawValue: 1 << 2)
    package static let set = KeyEventTypes(rawValue: 1 << 3)
    package static let hash = KeyEventTypes(rawValue: 1 << 4)
    package static let sortedSet = KeyEventTypes(rawValue: 1 << 5)
    package static let expired = KeyEventTypes(rawValue: 1 << 6)
    package static let evicted = KeyEventTypes(rawValue: 1 << 7)
    package static let stream = KeyEventTypes(rawValue: 1 << 8)
    package static let module = KeyEventTypes(rawValue: 1 << 9)
    package static let new = KeyEventTypes(rawValue: 1 << 10)
    /// `__keyspace@0__:key` gets the name of the event.
    package static let byKey = KeyEventTypes(rawValue: 1 << 11)
    /// `__keyevent@0__:event` gets the key.
    package static let byEvent = KeyEventTypes(rawValue: 1 << 12)

    /// In the order of the bits. `d` stands for events of modules, which are those of the JSON commands.
    private static let letters = Array("g$lshzxetdnKE")
    /// The types that `A` stands for.
    private static let all = KeyEventTypes(rawValue: (1 << 10) - 1)
    package static let alphabet = "A" + String(letters)

    /// Whether anything is published.
    package var isOn: Bool { !isDisjoint(with: [.byKey, .byEvent]) && !isDisjoint(with: [.all, .new]) }

    package var text: String {
        let hasAll = isSuperset(of: .all)
        let rest = hasAll ? subtracting(.all) : self
        let indexes = Self.letters.indices.filter { rest.contains(KeyEventTypes(rawValue: 1 << $0)) }
        return (hasAll ? "A" : "") + String(indexes.map { Self.letters[$0] })
    }
}

extension KeyEventTypes {
    /// Nil if a letter is not in `alphabet`.
    package init?(_ text: String) {
        self = []
        for letter in text {
            let bit = Self.letters.firstIndex(of: letter).map { KeyEventTypes(rawValue: 1 << $0) }
            guard let types = letter == "A" ? .all : bit else { return nil }
            formUnion(types)
        }
    }
}
