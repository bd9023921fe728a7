import CacheEngine
import Cluster
import Reactor

/// One try of each blocking pop, which is all that a transaction or a script gets. Finding nothing is a null reply.
package enum BlockingCommands {
    /// BLPOP and BRPOP: `key … timeout`
    package static func popItem(fromEnd: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            _ = try arguments.timeout(seconds: arguments.count - 1)
            for index in 1..<arguments.count - 1 {
                let item = try keys.change(arguments[index]) { (list: inout ListValue) in list.pop(fromEnd: fromEnd) }
                if let item { return .array([.bytes(DatabaseID.name(of: arguments[index])), .bytes(item)]) }
            }
            return .nullArray
        }
    }

    /// BZPOPMIN and BZPOPMAX: `key … timeout`
    package static func popMember(highest: Bool) -> KeyedHandler {
        let pop = SortedSetCommands.pop(highest: highest)
        return { keys, arguments throws(CommandError) in
            _ = try arguments.timeout(seconds: arguments.count - 1)
            for index in 1..<arguments.count - 1 {
                let plain = arguments.selecting([0, index])
                guard case .strings(let pair) = try pop(keys, plain.arguments), pair.count > 0 else { continue }
                return .array([.bytes(DatabaseID.name(of: arguments[index]))] + pair.items)
            }
            return .nullArray
        }
    }

    /// `BLMOVE source destination LEFT|RIGHT LEFT|RIGHT timeout`
    package static let move: KeyedHandler = { keys, arguments throws(CommandError) in
        for index in 3...4 { _ = try arguments.choice(index, no: "left", yes: "right") }
        _ = try arguments.timeout(seconds: 5)
        return try ListCommands.move(keys, arguments)
    }

    /// `BRPOPLPUSH source destination timeout`
    package static let moveEndToHead: KeyedHandler = { keys, arguments throws(CommandError) in
        _ = try arguments.timeout(seconds: 3)
        return try ListCommands.moveEndToHead(keys, arguments)
    }

    /// BLMPOP: a timeout, then the words of LMPOP.
    package static let popItems: KeyedHandler = { keys, arguments throws(CommandError) in
        _ = try BlockingCall("blmpop", arguments)
        let plain = arguments.selecting(1..<arguments.count)
        return try ListCommands.popFirstOfMany(keys, plain.arguments)
    }

    /// BZMPOP: a timeout, then the words of ZMPOP.
    package static let popMembers: KeyedHandler = { keys, arguments throws(CommandError) in
        _ = try BlockingCall("bzmpop", arguments)
        let plain = arguments.selecting(1..<arguments.count)
        return try SortedSetCommands.popFirstOfMany(keys, plain.arguments)
    }
}

extension Arguments {
    /// Longer timeouts are cut to this many milliseconds, about 35 years.
    private static var timeoutMax: UInt64 { 1 << 40 }

    /// A timeout in seconds, as milliseconds. Zero means for ever, so fractions are rounded up.
    func timeout(seconds index: Int) throws(CommandError) -> UInt64 {
        if let whole = DecimalText.parse(self[index]), (0...Int64(Int32.max)).contains(whole) {
            return Swift.min(UInt64(whole) * 1_000, Self.timeoutMax)
        }
        guard let seconds = LongDecimal(parsing: self[index]) else {
            throw CommandError("ERR timeout is not a float or out of range")
        }
        // In Redis a number that overflows comes out negative.
        guard let time = seconds.roundedUp(times: 1_000), time >= 0 else { throw .negativeTimeout }
        return Swift.min(UInt64(time), Self.timeoutMax)
    }

    package func timeout(milliseconds index: Int) throws(CommandError) -> UInt64 {
        let time = try integer(index, CommandError("ERR timeout is not an integer or out of range"))
        guard time >= 0 else { throw .negativeTimeout }
        return Swift.min(UInt64(time), Self.timeoutMax)
    }

    func selecting(_ indexes: some Sequence<Int>) -> ArgumentList {
        var list = ArgumentList()
        for index in indexes { list.append(word: index, of: self) }
        return list
    }
}

extension CommandError {
    fileprivate static let negativeTimeout = CommandError("ERR timeout is negative")
}

extension Reply {
    package var isNull: Bool {
        if case .null = self { return true }
        if case .nullArray = self { return true }
        return false
    }
}
