/// One keyspace event, before it becomes messages.
struct KeyEvent {
    let type: KeyEventTypes
    let name: String
    /// With the prefix of its database.
    let key: [UInt8]

    init(_ type: KeyEventTypes, _ name: String, _ key: [UInt8]) {
        self.type = type
        self.name = name
        self.key = key
    }
}

/// The value of `notify-keyspace-events`: which events are published, and on which channels.
struct KeyEventTypes: OptionSet, Sendable {
    let rawValue: UInt16

    static let generic = KeyEventTypes(rawValue: 1 << 0)
    static let string = KeyEventTypes(rawValue: 1 << 1)
    static let list = KeyEventTypes(rawValue: 1 << 2)
    static let set = KeyEventTypes(rawValue: 1 << 3)
    static let hash = KeyEventTypes(rawValue: 1 << 4)
    static let sortedSet = KeyEventTypes(rawValue: 1 << 5)
    static let expired = KeyEventTypes(rawValue: 1 << 6)
    static let evicted = KeyEventTypes(rawValue: 1 << 7)
    static let stream = KeyEventTypes(rawValue: 1 << 8)
    static let new = KeyEventTypes(rawValue: 1 << 10)
    /// `__keyspace@0__:key` gets the name of the event.
    static let byKey = KeyEventTypes(rawValue: 1 << 11)
    /// `__keyevent@0__:event` gets the key.
    static let byEvent = KeyEventTypes(rawValue: 1 << 12)

    /// In the order of the bits. `d` stands for events of modules, of which there are none.
    private static let letters = Array("g$lshzxetdnKE")
    /// The types that `A` stands for.
    private static let all = KeyEventTypes(rawValue: (1 << 10) - 1)
    static let alphabet = "A" + String(letters)

    /// Whether anything is published.
    var isOn: Bool { !isDisjoint(with: [.byKey, .byEvent]) && !isDisjoint(with: [.all, .new]) }

    var text: String {
        let hasAll = isSuperset(of: .all)
        let rest = hasAll ? subtracting(.all) : self
        let places = Self.letters.indices.filter { rest.contains(KeyEventTypes(rawValue: 1 << $0)) }
        return (hasAll ? "A" : "") + String(places.map { Self.letters[$0] })
    }
}

extension KeyEventTypes {
    /// Nil if a letter is not in `alphabet`.
    init?(_ text: String) {
        self = []
        for letter in text {
            let bit = Self.letters.firstIndex(of: letter).map { KeyEventTypes(rawValue: 1 << $0) }
            guard let types = letter == "A" ? .all : bit else { return nil }
            formUnion(types)
        }
    }
}
