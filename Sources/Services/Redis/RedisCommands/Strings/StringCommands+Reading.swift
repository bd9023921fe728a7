package import CacheEngine
import Reactor

/// The handlers of strings stand in `StringCommands+…`, by what they do.
package enum StringCommands {}

/// Commands that read strings, and some that do something to the key then.
extension StringCommands {
    /// The string under `key`, or null.
    package static func get(_ keys: any Keyspace, _ key: Span<UInt8>) throws(CommandError) -> Reply {
        try keys.string(key).map { Reply($0) } ?? .null
    }

    package static let getAndDelete: KeyedHandler = { keys, arguments throws(CommandError) in
        guard let value = try keys.string(arguments[1]) else {
            keys.removeHidden(arguments[1])
            return .null
        }
        keys.remove(arguments[1])
        return Reply(value)
    }

    package static let deleteIf: KeyedHandler = { keys, arguments throws(CommandError) in
        if arguments.count > 2 {
            guard arguments.count == 4 else { throw .arity("delex") }
            guard let comparison = try ValueComparison(arguments, at: 2) else { throw .syntax }
            guard try comparison.holds(in: keys, arguments) else { return .integer(0) }
        }
        return .flag(keys.remove(arguments[1]))
    }

    package static let getAndExpire: KeyedHandler = { keys, arguments throws(CommandError) in
        let key = arguments[1]
        let options = try StringOptions(getex: arguments)
        guard let value = try keys.string(key) else {
            keys.removeHidden(key)
            return .null
        }
        if let expiresAt = try options.expiresAt(arguments, now: keys.now, "getex") {
            try keys.renew(key, Deadlines(expiresAt: expiresAt))
        } else if options.persists, let facts = keys.facts(of: key), facts.deadlines.expiresAt != 0 {
            try keys.renew(key, .none)
        }
        return Reply(value)
    }

    /// A key that does not hold a string counts as missing.
    package static let getMany: KeyedHandler = { keys, arguments throws(CommandError) in
        var items: [Reply] = []
        items.reserveCapacity(arguments.count - 1)
        let bytesMax = keys.repeatedBytesMax
        var copied = 0
        for index in 1..<arguments.count {
            let found = keys.value(of: arguments[index])
            let item = found.flatMap { $0.kind == .bytes ? Reply($0.value) : nil } ?? .null
            copied += item.copiedBytes
            guard copied <= bytesMax else { throw .replyExceeds(bytesMax) }
            items.append(item)
        }
        return .array(items)
    }

    package static let length: KeyedHandler = { keys, arguments throws(CommandError) in
        var length = 0
        try keys.readString(arguments[1]) { length = $0.count }
        return .integer(length)
    }

    package static let range: KeyedHandler = { keys, arguments throws(CommandError) in
        let start = try arguments.integer(2)
        let end = try arguments.integer(3)
        var reply = Reply.bytes([])
        guard !OffsetRange.isCrossed(start, end) else {
            _ = try keys.stringLength(arguments[1], isCounted: true)
            return reply
        }
        var shared: ClosedRange<Int>?
        try keys.readString(arguments[1]) { value in
            guard let indexes = OffsetRange.range(from: start, through: end, in: value.count) else { return }
            if indexes.count == value.count || indexes.count >= Reply.sharedMin {
                shared = indexes
            } else {
                reply = .bytes(value.extracting(indexes))
            }
        }
        guard let shared, let value = try keys.string(arguments[1], isCounted: false) else { return reply }
        return Reply(value, shared)
    }
}
