import CacheEngine
import Reactor
import Structures

/// The commands for geospatial indexes. See `GeoPoint`.
package enum GeoCommands {
    package static let add: KeyedHandler = { keys, arguments throws(CommandError) in
        var options = AddOptions()
        while options.end < arguments.count {
            if arguments.has("nx", at: options.end) {
                options.onlyNew = true
            } else if arguments.has("xx", at: options.end) {
                options.onlyExisting = true
            } else if arguments.has("ch", at: options.end) {
                options.countsUpdates = true
            } else {
                break
            }
            options.end += 1
        }
        let words = arguments.count - options.end
        guard words > 0, words % 3 == 0, !options.onlyNew || !options.onlyExisting else { throw .syntax }
        let indexes = stride(from: options.end, to: arguments.count, by: 3)
        var scores: [Double] = []
        for index in indexes { scores.append(try GeoPoint(arguments, at: index).score) }
        return try keys.change(arguments[1], growth: arguments.growth) {
            (set: inout SortedSetValue) throws(CommandError) -> Reply in
            var changes = 0
            for (index, score) in zip(indexes, scores) {
                if try options.apply(score, to: arguments[index + 2], in: &set)?.isCounted == true { changes += 1 }
            }
            return .integer(changes)
        }
    }

    package static let positions: KeyedHandler = { keys, arguments throws(CommandError) in
        let set = try keys.read(SortedSetValue.self, arguments[1])
        return .array((2..<arguments.count).map { set.point(of: arguments[$0])?.reply ?? .nullArray })
    }

    package static let hashes: KeyedHandler = { keys, arguments throws(CommandError) in
        let set = try keys.read(SortedSetValue.self, arguments[1])
        return .array((2..<arguments.count).map { set.point(of: arguments[$0]).map { .bytes($0.text) } ?? .null })
    }

    package static let distance: KeyedHandler = { keys, arguments throws(CommandError) in
        guard arguments.count <= 5 else { throw .syntax }
        let unit = arguments.count == 5 ? try arguments.unitOfLength(4) : 1
        let set = try keys.read(SortedSetValue.self, arguments[1])
        guard let from = set.point(of: arguments[2]), let to = set.point(of: arguments[3]) else { return .null }
        return .text((from.distance(to: to) / unit).fixed(4))
    }

    /// The commands that search, which differ in how they name the area.
    package enum SearchForm: Sendable {
        case radius, radiusByMember, search
    }

    package static func search(_ form: SearchForm, mayStore: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let set = try keys.read(SortedSetValue.self, arguments[form == .search && mayStore ? 2 : 1])
            let request = try GeoRequest(form, mayStore: mayStore, arguments, in: set)
            let matches = request.matches(in: set)
            guard let destination = request.destination else { return try reply(matches, to: request, in: set) }
            var result = SortedSetValue(Elements())
            for match in matches {
                set.forEach(in: match.rank..<match.rank + 1) { member, score in
                    result.set(member, to: request.storesDistances ? match.distance : score, replacing: nil)
                    return true
                }
            }
            try keys.replace(arguments[destination], with: result)
            return .integer(result.count)
        }
    }

    private static func reply(
        _ matches: [GeoRequest.Match], to request: GeoRequest, in set: SortedSetValue
    ) throws(CommandError) -> Reply {
        var items = [Reply]()
        var copied = 0
        for match in matches {
            var fields: [Reply] = []
            set.forEach(in: match.rank..<match.rank + 1) { member, score in
                fields.append(.bytes(member))
                if request.withDistance { fields.append(.text(match.distance.fixed(4))) }
                if request.withHash { fields.append(.integer(Int64(GeoPoint.hash(of: score)))) }
                if request.withCoordinates { fields.append(GeoPoint(score: score).reply) }
                return true
            }
            copied += Reply.array(fields).copiedBytes
            guard copied <= Reply.copiedMax else { throw .replyTooLarge }
            items.append(fields.count == 1 ? fields[0] : .array(fields))
        }
        return .array(items)
    }
}

extension SortedSetValue {
    func point(of member: Span<UInt8>) -> GeoPoint? { find(member).map { GeoPoint(score: $0.score) } }
}

extension Arguments {
    /// In metres.
    func unitOfLength(_ index: Int) throws(CommandError) -> Double {
        if has("m", at: index) { return 1 }
        if has("km", at: index) { return 1_000 }
        if has("ft", at: index) { return 0.3048 }
        if has("mi", at: index) { return 1_609.34 }
        throw CommandError("ERR unsupported unit provided. please use M, KM, FT, MI")
    }
}
