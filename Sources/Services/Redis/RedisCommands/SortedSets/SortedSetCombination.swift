import CacheEngine
import Reactor
import Structures

/// ZUNION, ZINTER, ZDIFF, their STORE forms, and ZINTERCARD.
extension SortedSetCommands {
    package static func combine(_ operation: SetOperation) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let combination = try Combination(operation, for: .reply, keys, arguments)
            let result = combination.result
            var list = StringList(combination.withScores ? .pairs : .array)
            result.append(0..<result.count, withScores: combination.withScores, to: &list)
            return try list.reply()
        }
    }

    package static func store(_ operation: SetOperation) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let result = try Combination(operation, for: .store, keys, arguments).result
            try keys.replace(arguments[1], with: result)
            return .integer(result.count)
        }
    }

    package static let countIntersection: KeyedHandler = { keys, arguments throws(CommandError) in
        let combination = try Combination(.intersection, for: .count, keys, arguments)
        var count = 0
        combination.forEachInIntersection { _, _ in
            count += 1
            return count != combination.limit
        }
        return .integer(count)
    }
}

private struct Combination {
    enum Purpose {
        case reply, store, count
    }

    private enum Aggregate {
        case sum, min, max
    }

    private let operation: SetOperation
    private var sources: [Source]
    private var aggregate = Aggregate.sum
    private(set) var withScores = false
    /// Zero for no limit.
    private(set) var limit = 0

    /// As in Redis, a key of the wrong type is reported before a wrong option.
    init(_ operation: SetOperation, for purpose: Purpose, _ keys: any Keyspace, _ arguments: Arguments)
        throws(CommandError)
    {
        self.operation = operation
        let first = purpose == .store ? 3 : 2
        let keyCount = try arguments.integer(first - 1)
        guard keyCount >= 1 else {
            throw CommandError("ERR at least 1 input key is needed for '\(arguments.text(0).lowercased())' command")
        }
        guard keyCount <= arguments.count - first else { throw .syntax }
        sources = try keys.readEach(first..<first + Int(keyCount), of: arguments) { key throws(CommandError) in
            try Source(key, in: keys)
        }
        try readOptions(arguments, from: first + sources.count, purpose)
        // Sums depend on the order of their terms, and Redis takes the smallest source first.
        if operation != .difference { sources.sort { $0.count < $1.count } }
    }

    private mutating func readOptions(_ arguments: Arguments, from start: Int, _ purpose: Purpose) throws(CommandError)
    {
        let weighs = operation != .difference && purpose != .count
        var index = start
        while index < arguments.count {
            let left = arguments.count - index - 1
            if weighs, left >= sources.count, arguments.has("weights", at: index) {
                for sourceIndex in sources.indices {
                    index += 1
                    sources[sourceIndex].weight = try arguments.double(
                        index, CommandError("ERR weight value is not a float"))
                }
            } else if weighs, left >= 1, arguments.has("aggregate", at: index) {
                index += 1
                aggregate = .sum
                if !arguments.has("sum", at: index) {
                    aggregate = try arguments.choice(index, no: "min", yes: "max") ? .max : .min
                }
            } else if purpose == .reply, arguments.has("withscores", at: index) {
                withScores = true
            } else if purpose == .count, left >= 1, arguments.has("limit", at: index) {
                index += 1
                limit = try arguments.count(index, .negativeLimit)
            } else {
                throw .syntax
            }
            index += 1
        }
    }

    var result: SortedSetValue {
        var result = SortedSetValue(Elements())
        switch operation {
        case .union:
            for source in sources {
                source.forEachMember { member, score in
                    let old = result.find(member)
                    let weighted = Self.zeroForNaN(score * source.weight)
                    result.set(member, to: old.map { joined($0.score, weighted) } ?? weighted, replacing: old)
                    return true
                }
            }
        case .intersection:
            forEachInIntersection { member, score in
                result.set(member, to: score, replacing: nil)
                return true
            }
        case .difference:
            sources[0].forEachMember { member, score in
                let isKept = sources.dropFirst().allSatisfy { $0.score(of: member) == nil }
                if isKept { result.set(member, to: score, replacing: nil) }
                return true
            }
        }
        return result
    }

    func forEachInIntersection(_ body: (Span<UInt8>, Double) -> Bool) {
        sources[0].forEachMember { member, score in
            var total = Self.zeroForNaN(score * sources[0].weight)
            for source in sources.dropFirst() {
                guard let other = source.score(of: member) else { return true }
                total = joined(total, other * source.weight)
            }
            return body(member, total)
        }
    }

    private func joined(_ total: Double, _ score: Double) -> Double {
        switch aggregate {
        case .sum: Self.zeroForNaN(total + score)
        case .min: score < total ? score : total
        case .max: score > total ? score : total
        }
    }

    private static func zeroForNaN(_ score: Double) -> Double { score.isNaN ? 0 : score }
}

/// A sorted set, or a set whose members all score 1.
private struct Source {
    private enum Members {
        case sorted(SortedSetValue)
        case plain(SetValue)
    }

    private let members: Members
    var weight = 1.0

    init(_ key: Span<UInt8>, in keys: any Keyspace) throws(CommandError) {
        if keys.facts(of: key)?.kind == .set {
            members = .plain(try keys.read(SetValue.self, key))
        } else {
            members = .sorted(try keys.read(SortedSetValue.self, key))
        }
    }

    var count: Int {
        switch members {
        case .sorted(let set): set.count
        case .plain(let set): set.count
        }
    }

    func score(of member: Span<UInt8>) -> Double? {
        switch members {
        case .sorted(let set): set.find(member)?.score
        case .plain(let set): set.contains(member) ? 1 : nil
        }
    }

    func forEachMember(_ body: (Span<UInt8>, Double) -> Bool) {
        switch members {
        case .sorted(let set): set.forEach(in: 0..<set.count, body)
        case .plain(let set): set.forEachMember { body($0, 1) }
        }
    }
}
