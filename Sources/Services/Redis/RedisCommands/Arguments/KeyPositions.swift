import CacheEngine
package import Reactor

/// Which words of a command are keys: from `first` to `last`, every `step`th. A negative `last` counts from the end.
package struct KeyPositions: Sendable, Equatable {
    /// How the words of a call narrow that range down.
    package enum Search: Sendable, Equatable {
        case fixed
        /// The word before `first` is the number of keys.
        case counted
        /// A destination, the number of sources, then the sources.
        case destinationAndCounted
        /// The first half of the words behind STREAMS.
        case streams
        /// Word 1, and the word behind SORT's last STORE.
        case sortStore
        /// Word 1, and the word behind the last STORE or STOREDIST among the options, which start at this word.
        case geoStore(optionsFrom: Int)
    }

    package let first: Int
    package let last: Int
    package let step: Int
    package let search: Search

    package init(first: Int, last: Int, step: Int, search: Search = .fixed) {
        self.first = first
        self.last = last
        self.step = step
        self.search = search
    }

    package static let none = KeyPositions(first: 0, last: 0, step: 0)
    package static let one = KeyPositions(first: 1, last: 1, step: 1)
    package static let two = KeyPositions(first: 1, last: 2, step: 1)
    package static let all = KeyPositions(first: 1, last: -1, step: 1)
    /// As in BLPOP, whose last word is a timeout.
    package static let allButLast = KeyPositions(first: 1, last: -2, step: 1)
    package static let everySecond = KeyPositions(first: 1, last: -1, step: 2)
    package static let fromSecond = KeyPositions(first: 2, last: -1, step: 1)
    package static let second = KeyPositions(first: 2, last: 2, step: 1)
    package static let destinationAndCounted = KeyPositions(.destinationAndCounted)
    package static let streams = KeyPositions(.streams)
    package static let sortStore = KeyPositions(.sortStore)

    /// The word at `index` is the number of keys, which follow it.
    package static func counted(at index: Int) -> KeyPositions {
        KeyPositions(first: index + 1, last: -1, step: 1, search: .counted)
    }

    package static func geoStore(optionsFrom index: Int) -> KeyPositions { KeyPositions(.geoStore(optionsFrom: index)) }

    private init(_ search: Search) { self.init(first: 1, last: -1, step: 1, search: search) }

    package var isNone: Bool { first == 0 }

    /// The indexes depend on the words of a call, not only on how many there are.
    package var isMovable: Bool { search != .fixed }

    /// The indexes of the keys in a call. A malformed call may have none, and its handler must then touch none.
    package func indexes(in arguments: Arguments) -> KeyIndexes {
        switch search {
        case .fixed: return indexes(in: arguments.count)
        case .counted: return KeyIndexes(Self.counted(from: first, arguments))
        case .destinationAndCounted: return KeyIndexes(Self.counted(from: 3, arguments), includesFirstWord: true)
        case .streams: return KeyIndexes(Self.streams(arguments))
        case .sortStore: return KeyIndexes(Self.sortStore(arguments), includesFirstWord: true)
        case .geoStore(let start): return KeyIndexes(Self.geoStore(from: start, arguments), includesFirstWord: true)
        }
    }

    /// The indexes of fixed keys among `count` words, a number of words that the command takes.
    package func indexes(in count: Int) -> KeyIndexes {
        guard first > 0 else { return KeyIndexes(0..<0) }
        let end = min(last < 0 ? count + last : last, count - 1) + 1
        return KeyIndexes(first..<max(first, end), step: step)
    }

    private static func counted(from first: Int, _ arguments: Arguments) -> Range<Int> {
        guard arguments.count >= first, let number = DecimalText.parse(arguments[first - 1]), number > 0,
            number <= arguments.count - first
        else { return 0..<0 }
        return first..<first + Int(number)
    }

    /// Skips the values of options, since a group or a consumer may be named "streams".
    private static func streams(_ arguments: Arguments) -> Range<Int> {
        var index = 1
        while index < arguments.count, !arguments.has("streams", at: index) {
            if arguments.has("group", at: index) {
                index += 2
            } else if arguments.has("count", at: index) || arguments.has("block", at: index) {
                index += 1
            }
            index += 1
        }
        guard index < arguments.count else { return 0..<0 }
        return index + 1..<index + 1 + (arguments.count - index - 1) / 2
    }

    private static func sortStore(_ arguments: Arguments) -> Range<Int> {
        var found = 0..<0
        var index = 2
        while index + 1 < arguments.count {
            if arguments.has("store", at: index) {
                found = index + 1..<index + 2
                index += 1
            } else if arguments.has("limit", at: index) {
                index += 2
            } else if arguments.has("by", at: index) || arguments.has("get", at: index) {
                index += 1
            }
            index += 1
        }
        return found
    }

    private static func geoStore(from start: Int, _ arguments: Arguments) -> Range<Int> {
        var found = 0..<0
        var index = start
        while index + 1 < arguments.count {
            if arguments.has("store", at: index) || arguments.has("storedist", at: index) {
                found = index + 1..<index + 2
                index += 1
            }
            index += 1
        }
        return found
    }
}

/// The indexes of the keys in one call, in ascending order.
package struct KeyIndexes: Sequence, IteratorProtocol, Sendable {
    /// Word 1 is a key too, and comes before the range.
    private var includesFirstWord: Bool
    private var index: Int
    private let end: Int
    private let step: Int

    init(_ range: Range<Int>, step: Int = 1, includesFirstWord: Bool = false) {
        self.includesFirstWord = includesFirstWord
        index = range.lowerBound
        end = range.upperBound
        self.step = step
    }

    package mutating func next() -> Int? {
        if includesFirstWord {
            includesFirstWord = false
            return 1
        }
        guard index < end else { return nil }
        defer { index += step }
        return index
    }
}
