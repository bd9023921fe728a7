import Reactor

/// A range of a sorted set as a client gives it.
package struct SortedSetRange {
    package enum Unit: Sendable {
        case rank, score, name
    }

    private enum Bounds {
        case ranks(Int64, Int64)
        /// As `Score.bits`, without the upper one.
        case scores(UInt64, UInt64)
        case names(NameBound, NameBound)
    }

    private enum NameBound {
        case lowest, highest
        case name([UInt8], isIncluded: Bool)
    }

    private let bounds: Bounds

    /// `lower` and `upper` are the indexes of the words.
    init(_ unit: Unit, _ arguments: Arguments, lower: Int, upper: Int) throws(CommandError) {
        switch unit {
        case .rank: bounds = .ranks(try arguments.integer(lower), try arguments.integer(upper))
        case .score:
            let low = try Self.score(arguments[lower])
            let high = try Self.score(arguments[upper])
            bounds = .scores(low.bits + (low.isIncluded ? 0 : 1), high.bits + (high.isIncluded ? 1 : 0))
        case .name: bounds = .names(try Self.name(arguments[lower]), try Self.name(arguments[upper]))
        }
    }

    /// `reversed`: ranks that the client gave count from the highest score.
    func ranks(in set: SortedSetValue, reversed: Bool = false) -> Range<Int> {
        let start: Int
        let end: Int
        switch bounds {
        case .ranks(let first, let last):
            let count = set.count
            let ranks = Range(from: first, through: last, among: count)
            return reversed ? count - ranks.upperBound..<count - ranks.lowerBound : ranks
        case .scores(let low, let high):
            start = set.rank(ofBits: low)
            end = set.rank(ofBits: high)
        case .names(let low, let high):
            start = Self.rank(of: low, in: set, isUpper: false)
            end = Self.rank(of: high, in: set, isUpper: true)
        }
        return start..<max(start, end)
    }

    private static func rank(of bound: NameBound, in set: SortedSetValue, isUpper: Bool) -> Int {
        switch bound {
        case .lowest: return 0
        case .highest: return set.count
        case .name(let name, let isIncluded):
            let passesEqual = isIncluded == isUpper
            return set.firstRank { passesEqual ? !name.span.precedes($0) : $0.precedes(name.span) }
        }
    }

    private static func score(_ word: Span<UInt8>) throws(CommandError) -> (bits: UInt64, isIncluded: Bool) {
        let isIncluded = word.isEmpty || word[0] != UInt8(ascii: "(")
        guard let score = Double(lenient: word.extracting(droppingFirst: isIncluded ? 0 : 1)) else {
            throw CommandError("ERR min or max is not a float")
        }
        return (Score.bits(score), isIncluded)
    }

    private static func name(_ word: Span<UInt8>) throws(CommandError) -> NameBound {
        let isAlone = word.bigEndian(UInt8.self, at: 1) == 0
        switch word.bigEndian(UInt8.self, at: 0) {
        case UInt8(ascii: "-") where isAlone: return .lowest
        case UInt8(ascii: "+") where isAlone: return .highest
        case UInt8(ascii: "["): return .name([UInt8](span: word.extracting(1...)), isIncluded: true)
        case UInt8(ascii: "("): return .name([UInt8](span: word.extracting(1...)), isIncluded: false)
        default: throw CommandError("ERR min or max not valid string range item")
        }
    }
}

/// The words of ZRANGE and its relatives, from the key on.
struct RangeRequest {
    private let range: SortedSetRange
    let isReversed: Bool
    let withScores: Bool
    private let offset: Int
    /// Negative for no limit.
    private let limit: Int

    /// A nil `unit` or `isReversed` is chosen by an option.
    init(
        _ arguments: Arguments, key: Int, unit: SortedSetRange.Unit?, isReversed: Bool?, stores: Bool
    ) throws(CommandError) {
        var chosen = unit
        var isReversed = isReversed
        var withScores = false
        var offset = 0
        var limit = -1
        var index = key + 3
        while index < arguments.count {
            if !stores, arguments.has("withscores", at: index) {
                withScores = true
            } else if arguments.has("limit", at: index), index + 2 < arguments.count {
                offset = Int(try arguments.integer(index + 1))
                limit = Int(try arguments.integer(index + 2))
                index += 2
            } else if isReversed == nil, arguments.has("rev", at: index) {
                isReversed = true
            } else {
                guard chosen == nil else { throw .syntax }
                chosen = try arguments.choice(index, no: "byscore", yes: "bylex") ? .name : .score
            }
            index += 1
        }
        let unit = chosen ?? .rank
        guard unit != .rank || limit == -1 else {
            throw CommandError("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
        }
        guard unit != .name || !withScores else {
            throw CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
        }
        let isSwapped = isReversed == true && unit != .rank
        range = try SortedSetRange(unit, arguments, lower: key + (isSwapped ? 2 : 1), upper: key + (isSwapped ? 1 : 2))
        self.isReversed = isReversed ?? false
        self.withScores = withScores
        self.offset = unit == .rank ? 0 : offset
        self.limit = limit
    }

    func ranks(in set: SortedSetValue) -> Range<Int> {
        let all = range.ranks(in: set, reversed: isReversed)
        guard offset >= 0, offset < all.count else { return 0..<0 }
        let length = limit < 0 ? all.count - offset : min(limit, all.count - offset)
        let start = isReversed ? all.upperBound - offset - length : all.lowerBound + offset
        return start..<start + length
    }
}
