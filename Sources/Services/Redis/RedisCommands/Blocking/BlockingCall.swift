package import CacheEngine
package import Reactor

/// A call that takes from whichever of its keys has something: a blocking command, LMPOP or ZMPOP.
///
/// It holds only indexes and options, so it is the same before and after the call is bound to a database.
package struct BlockingCall: Sendable {
    private enum Form: Sendable {
        /// The keys, then a timeout.
        case pop(WaitCondition)
        /// The number of keys, the keys, then options.
        case multiPop(WaitCondition)
        /// A source and a destination. Only the source is waited for.
        case move
        case streams(StreamRead)
    }

    private let form: Form
    /// Milliseconds, where zero is for ever. Nil if the call does not block.
    package let timeout: UInt64?
    /// The indexes of the keys that it takes from.
    package let indexes: Range<Int>
    /// The streams, as positions among the keys, whose id is `$`.
    package private(set) var unresolvedKeys: [Int] = []

    /// Nil for any other command. Throws if the call is malformed.
    package init?(_ name: String, _ arguments: Arguments) throws(CommandError) {
        switch name {
        case "blpop", "brpop", "bzpopmin", "bzpopmax":
            form = .pop(name.hasPrefix("bz") ? .members : .items)
            indexes = 1..<arguments.count - 1
            timeout = try arguments.timeout(seconds: arguments.count - 1)
        case "blmove", "brpoplpush":
            form = .move
            indexes = 1..<2
            timeout = try arguments.timeout(seconds: arguments.count - 1)
        case "lmpop", "zmpop", "blmpop", "bzmpop":
            let shift = name.hasPrefix("b") ? 1 : 0
            let isList = name.hasSuffix("lmpop")
            let plain = arguments.selecting(shift..<arguments.count)
            let request = try MultiPopRequest(
                plain.arguments, start: isList ? "left" : "min", end: isList ? "right" : "max")
            form = .multiPop(isList ? .items : .members)
            indexes = request.indexes.lowerBound + shift..<request.indexes.upperBound + shift
            timeout = shift == 1 ? try arguments.timeout(seconds: 1) : nil
        case "xread", "xreadgroup":
            let read = try StreamRead(arguments, isGroup: name == "xreadgroup")
            form = .streams(read)
            indexes = read.indexes
            timeout = read.timeout
            for (key, index) in read.indexes.enumerated() {
                if try read.cursor(index, arguments) == .end { unresolvedKeys.append(key) }
            }
        default: return nil
        }
    }

    /// It answers for all its keys, not only for the first that has something.
    package var readsStreams: Bool { if case .streams = form { true } else { false } }

    /// The same call for one of the keys.
    package func words(forKey key: Int, of arguments: Arguments) -> ArgumentList {
        let wordIndex = indexes.lowerBound + key
        switch form {
        case .move: return ArgumentList(arguments)
        case .pop: return arguments.selecting([0, wordIndex, arguments.count - 1])
        case .streams:
            return arguments.selecting(Array(0..<indexes.lowerBound) + [wordIndex, wordIndex + indexes.count])
        case .multiPop:
            var list = arguments.selecting(0..<indexes.lowerBound - 1)
            list.append(bytes: [UInt8(ascii: "1")])
            for index in [wordIndex] + (indexes.upperBound..<arguments.count) {
                list.append(word: index, of: arguments)
            }
            return list
        }
    }

    package func target(forKey key: Int, of arguments: Arguments) -> WaitTarget {
        let index = indexes.lowerBound + key
        let condition: WaitCondition =
            switch form {
            case .pop(let condition), .multiPop(let condition): condition
            case .move: .items
            case .streams(let read):
                read.member.map { .undelivered(group: $0.group) }
                    ?? .entries(after: Self.awaitedID(at: index + indexes.count, of: arguments))
            }
        return WaitTarget(key: arguments.bytes(index), condition: condition.encoded)
    }

    /// `+` waits for any entry.
    private static func awaitedID(at index: Int, of arguments: Arguments) -> StreamID {
        arguments.has("+", at: index) ? .zero : StreamID(parsing: arguments[index]) ?? .max
    }

    /// The call with `ids` in place of the `$` of its unresolved keys. Nil if one of them is not a string.
    package func resolving(to ids: [Reply], in arguments: Arguments) -> (call: BlockingCall, words: ArgumentList)? {
        var words = ArgumentList()
        for (key, id) in zip(unresolvedKeys, ids) {
            guard case .bytes(let text) = id else { return nil }
            while words.count < indexes.upperBound + key { words.append(word: words.count, of: arguments) }
            words.append(bytes: text)
        }
        while words.count < arguments.count { words.append(word: words.count, of: arguments) }
        var call = self
        call.unresolvedKeys = []
        return (call, words)
    }

    /// Makes one reply of those for single streams. With `keepsResults`, an error counts only if no stream delivered
    /// anything: the group has moved on, so the client has to get those entries.
    package static func join(_ replies: [Reply], keepsResults: Bool) -> Reply {
        var results: [Reply] = []
        for case .keyed(let items) in replies { results += items }
        if results.isEmpty || !keepsResults {
            for case .error(let error) in replies { return .error(error) }
        }
        return results.isEmpty ? .nullArray : .keyed(results)
    }
}

extension Keyspace {
    /// How many of the clients that wait for `target` could be served now.
    package func supply(for target: WaitTarget) -> Int {
        WaitCondition(decoding: target.condition)?.availableCount(at: target.key.span, in: self) ?? 0
    }
}
