import CacheEngine
import Cluster
import Reactor
import Structures

/// The commands for one sorted set that do not block.
package enum SortedSetCommands {
    /// ZADD, or with `increments` ZINCRBY.
    package static func add(increments: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let options = try AddOptions(arguments, increments: increments)
            let first = try arguments.double(options.end)
            for index in stride(from: options.end + 2, to: arguments.count, by: 2) { _ = try arguments.double(index) }
            return try keys.change(arguments[1], growth: arguments.growth) {
                (set: inout SortedSetValue) throws(CommandError) -> Reply in
                var changes = 0
                for index in stride(from: options.end, to: arguments.count, by: 2) {
                    let score = index == options.end ? first : try arguments.double(index)
                    let outcome = try options.apply(score, to: arguments[index + 1], in: &set)
                    if options.increments { return outcome.map { .double($0.score) } ?? .null }
                    if outcome?.isCounted == true { changes += 1 }
                }
                return .integer(changes)
            }
        }
    }

    package static let remove: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.change(arguments[1]) { (set: inout SortedSetValue) in
            let before = set.count
            for index in 2..<arguments.count {
                if let entry = set.find(arguments[index]) { set.remove(entry) }
            }
            return .integer(before - set.count)
        }
    }

    package static func removeRange(by unit: SortedSetRange.Unit) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let range = try SortedSetRange(unit, arguments, lower: 2, upper: 3)
            return try keys.change(arguments[1]) { (set: inout SortedSetValue) in
                let ranks = range.ranks(in: set)
                set.remove(ranks: ranks)
                return .integer(ranks.count)
            }
        }
    }

    package static func pop(highest: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            guard arguments.count <= 3 else { throw .syntax }
            let count = arguments.count == 3 ? try arguments.count(2) : nil
            // Without a count, the one pair is not nested in RESP3 either.
            return .strings(
                try pop(count ?? 1, highest: highest, as: count == nil ? .array : .pairs, keys, arguments[1]))
        }
    }

    package static let popFirstOfMany: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = try MultiPopRequest(arguments, start: "min", end: "max")
        for index in request.indexes {
            let list = try pop(request.count, highest: request.isFromEnd, as: .pairs, keys, arguments[index])
            guard list.count > 0 else { continue }
            return .array([.bytes(DatabaseID.name(of: arguments[index])), .nesting(list.items)])
        }
        return .nullArray
    }

    private static func pop(
        _ count: Int, highest: Bool, as shape: StringList.Shape, _ keys: any Keyspace, _ key: Span<UInt8>
    ) throws(CommandError) -> StringList {
        try keys.change(key) { (set: inout SortedSetValue) throws(CommandError) in
            let ranks = Range(count, fromEnd: highest, among: set.count)
            var list = StringList(shape)
            set.append(ranks, reversed: highest, withScores: true, to: &list)
            guard !list.isOverfull else { throw .replyTooLarge }
            set.remove(ranks: ranks)
            return list
        }
    }

    package static let count: KeyedHandler = { keys, arguments throws(CommandError) in
        .integer(try keys.read(SortedSetValue.self, arguments[1]).count)
    }

    package static func countRange(by unit: SortedSetRange.Unit) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let range = try SortedSetRange(unit, arguments, lower: 2, upper: 3)
            return .integer(range.ranks(in: try keys.read(SortedSetValue.self, arguments[1])).count)
        }
    }

    package static let score: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.read(SortedSetValue.self, arguments[1]).find(arguments[2]).map { .double($0.score) } ?? .null
    }

    package static let scores: KeyedHandler = { keys, arguments throws(CommandError) in
        let set = try keys.read(SortedSetValue.self, arguments[1])
        return .array((2..<arguments.count).map { set.find(arguments[$0]).map { .double($0.score) } ?? .null })
    }

    package static func rank(reversed: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            guard arguments.count <= 4 else { throw .arity(reversed ? "zrevrank" : "zrank") }
            let withScore = arguments.count == 4
            guard !withScore || arguments.has("withscore", at: 3) else { throw .syntax }
            let set = try keys.read(SortedSetValue.self, arguments[1])
            guard let entry = set.find(arguments[2]) else { return withScore ? .nullArray : .null }
            let rank = Reply.integer(reversed ? set.count - 1 - entry.rank : entry.rank)
            return withScore ? .array([rank, .double(entry.score)]) : rank
        }
    }

    /// ZRANGE, or with a `unit` and a direction one of the older commands that it replaces.
    package static func range(by unit: SortedSetRange.Unit? = nil, reversed: Bool? = nil) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let request = try RangeRequest(arguments, key: 1, unit: unit, isReversed: reversed, stores: false)
            let set = try keys.read(SortedSetValue.self, arguments[1])
            var list = StringList(request.withScores ? .pairs : .array)
            set.append(request.ranks(in: set), reversed: request.isReversed, withScores: request.withScores, to: &list)
            return try list.reply()
        }
    }

    package static let storeRange: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = try RangeRequest(arguments, key: 2, unit: nil, isReversed: nil, stores: true)
        let source = try keys.read(SortedSetValue.self, arguments[2])
        var result = SortedSetValue(Elements())
        source.forEach(in: request.ranks(in: source)) { member, score in
            result.set(member, to: score, replacing: nil)
            return true
        }
        try keys.replace(arguments[1], with: result)
        return .integer(result.count)
    }

    package static let random: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = arguments.count > 2 ? try SampleRequest(arguments, pairedBy: "withscores") : nil
        let set = try keys.read(SortedSetValue.self, arguments[1])
        let isPaired = request?.isPaired ?? false
        var list = StringList(isPaired ? .pairs : .array, bytesMax: keys.repeatedBytesMax)
        for rank in try Sampling.positions(request?.count ?? -1, among: set.count) where !list.isOverfull {
            set.append(rank..<rank + 1, withScores: isPaired, to: &list)
        }
        return request == nil ? list.onlyString : try list.reply()
    }

    package static let scan: KeyedHandler = { keys, arguments throws(CommandError) in
        var scan = try MemberScan(arguments)
        let set = try keys.read(SortedSetValue.self, arguments[1])
        if set.count > 0 { try scan.readOptions(arguments, isSmall: !set.isHashed) }
        set.continueScan(&scan)
        return try scan.reply()
    }
}

/// The options of ZADD, some of which GEOADD has too.
struct AddOptions {
    var onlyNew = false
    var onlyExisting = false
    var onlyGreater = false
    var onlyLess = false
    var countsUpdates = false
    var increments = false
    /// The index of the first word behind them.
    var end = 2

    /// Nil if the options leave the member out. Throws only with `increments`, before anything changes.
    @inline(__always)
    func apply(
        _ given: Double, to member: Span<UInt8>, in set: inout SortedSetValue
    ) throws(CommandError) -> (score: Double, isCounted: Bool)? {
        guard let old = set.find(member) else {
            guard !onlyExisting else { return nil }
            set.set(member, to: given, replacing: nil)
            return (given, true)
        }
        guard !onlyNew else { return nil }
        let score = increments ? old.score + given : given
        guard !score.isNaN else { throw CommandError("ERR resulting score is not a number (NaN)") }
        guard !onlyGreater || score > old.score, !onlyLess || score < old.score else { return nil }
        if score != old.score { set.set(member, to: score, replacing: old) }
        return (score, countsUpdates && score != old.score)
    }
}

extension AddOptions {
    fileprivate init(_ arguments: Arguments, increments: Bool) throws(CommandError) {
        self.init(increments: increments)
        // Options begin with a letter, and most scores do not.
        while end < arguments.count, arguments[end].bigEndian(UInt8.self, at: 0) >= UInt8(ascii: "A") {
            if arguments.has("nx", at: end) {
                onlyNew = true
            } else if arguments.has("xx", at: end) {
                onlyExisting = true
            } else if arguments.has("gt", at: end) {
                onlyGreater = true
            } else if arguments.has("lt", at: end) {
                onlyLess = true
            } else if arguments.has("ch", at: end) {
                countsUpdates = true
            } else if arguments.has("incr", at: end) {
                self.increments = true
            } else {
                break
            }
            end += 1
        }
        let words = arguments.count - end
        guard words > 0, words % 2 == 0 else { throw .syntax }
        guard !onlyNew || !onlyExisting else {
            throw CommandError("ERR XX and NX options at the same time are not compatible")
        }
        guard !(onlyGreater && onlyLess), !(onlyNew && (onlyGreater || onlyLess)) else {
            throw CommandError("ERR GT, LT, and/or NX options at the same time are not compatible")
        }
        guard !self.increments || words == 2 else {
            throw CommandError("ERR INCR option supports a single increment-element pair")
        }
    }
}
