import CacheEngine
import Cluster
import Reactor
import Structures

/// The commands for lists that do not block. The head of a list is LEFT, and its end RIGHT.
package enum ListCommands {
    package static func push(atEnd: Bool, mustExist: Bool = false) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            try keys.change(arguments[1], growth: arguments.growth) { (list: inout ListValue) in
                guard list.count > 0 || !mustExist else { return .integer(0) }
                for index in 2..<arguments.count { list.push(arguments[index], atEnd: atEnd) }
                return .integer(list.count)
            }
        }
    }

    package static func pop(fromEnd: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            guard arguments.count <= 3 else { throw .arity(fromEnd ? "rpop" : "lpop") }
            let count = arguments.count == 3 ? try arguments.count(2) : nil
            return try keys.change(arguments[1]) { (list: inout ListValue) throws(CommandError) -> Reply in
                guard let count else { return list.pop(fromEnd: fromEnd).map { .bytes($0) } ?? .null }
                return try list.pop(count, fromEnd: fromEnd) ?? .nullArray
            }
        }
    }

    package static let popFirstOfMany: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = try MultiPopRequest(arguments, start: "left", end: "right")
        for index in request.indexes {
            let items = try keys.change(arguments[index]) { (list: inout ListValue) throws(CommandError) in
                try list.pop(request.count, fromEnd: request.isFromEnd)
            }
            if let items { return .array([.bytes(DatabaseID.name(of: arguments[index])), items]) }
        }
        return .nullArray
    }

    package static let move: KeyedHandler = { keys, arguments throws(CommandError) in
        let fromEnd = try arguments.choice(3, no: "left", yes: "right")
        return try moveItem(keys, arguments, fromEnd: fromEnd, toEnd: arguments.choice(4, no: "left", yes: "right"))
    }

    package static let moveEndToHead: KeyedHandler = { keys, arguments throws(CommandError) in
        try moveItem(keys, arguments, fromEnd: true, toEnd: false)
    }

    /// Pushes before it pops, so a destination of another type loses nothing.
    private static func moveItem(
        _ keys: any Keyspace, _ arguments: Arguments, fromEnd: Bool, toEnd: Bool
    ) throws(CommandError) -> Reply {
        let source = arguments[1]
        let destination = arguments[2]
        guard !source.isEqual(to: destination) else {
            return try keys.change(source) { (list: inout ListValue) in
                guard let item = list.pop(fromEnd: fromEnd) else { return .null }
                list.push(item.span, atEnd: toEnd)
                return .bytes(item)
            }
        }
        let first = try keys.change(source) { (list: inout ListValue) in list.peek(atEnd: fromEnd) }
        guard let item = first else { return .null }
        // A move needs no room, so that workers can drain a queue that has filled the memory.
        try keys.change(destination) { (list: inout ListValue) in
            list.push(item.span, atEnd: toEnd)
        }
        try keys.change(source) { (list: inout ListValue) in
            list.elements.remove(Range(1, fromEnd: fromEnd, among: list.count))
        }
        return .bytes(item)
    }

    package static let length: KeyedHandler = { keys, arguments throws(CommandError) in
        .integer(try keys.read(ListValue.self, arguments[1]).count)
    }

    package static let item: KeyedHandler = { keys, arguments throws(CommandError) in
        let list = try keys.read(ListValue.self, arguments[1])
        guard list.count > 0, let position = list.position(of: try arguments.integer(2)) else { return .null }
        return .bytes(list.elements[position])
    }

    package static let range: KeyedHandler = { keys, arguments throws(CommandError) in
        let start = try arguments.integer(2)
        let stop = try arguments.integer(3)
        let list = try keys.read(ListValue.self, arguments[1])
        return try list.items(in: Range(from: start, through: stop, among: list.count))
    }

    package static let set: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.change(arguments[1], growth: arguments.growth) { (list: inout ListValue) throws(CommandError) in
            guard list.count > 0 else { throw .noSuchKey }
            guard let position = list.position(of: try arguments.integer(2)) else {
                throw CommandError("ERR index out of range")
            }
            list.elements.replace(at: position, with: arguments[3])
            return .ok
        }
    }

    package static let insert: KeyedHandler = { keys, arguments throws(CommandError) in
        let isAfter = try arguments.choice(2, no: "before", yes: "after")
        return try keys.change(arguments[1], growth: arguments.growth) { (list: inout ListValue) in
            guard list.count > 0 else { return .integer(0) }
            var pivot: Int?
            list.search(arguments[3], fromEnd: false) { position in
                pivot = position
                return false
            }
            guard let pivot else { return .integer(-1) }
            list.elements.insert(arguments[4], at: isAfter ? pivot + 1 : pivot)
            return .integer(list.count)
        }
    }

    package static let trim: KeyedHandler = { keys, arguments throws(CommandError) in
        let start = try arguments.integer(2)
        let stop = try arguments.integer(3)
        return try keys.change(arguments[1]) { (list: inout ListValue) in
            let kept = Range(from: start, through: stop, among: list.count)
            list.elements.remove(kept.upperBound..<list.count)
            list.elements.remove(0..<kept.lowerBound)
            return .ok
        }
    }

    package static let remove: KeyedHandler = { keys, arguments throws(CommandError) in
        let wanted = try arguments.integer(2)
        return try keys.change(arguments[1]) { (list: inout ListValue) in
            var runs = [Range<Int>]()
            var found = 0
            list.search(arguments[3], fromEnd: wanted < 0) { position in
                if let last = runs.last, last.upperBound == position || last.lowerBound == position + 1 {
                    runs[runs.count - 1] = min(last.lowerBound, position)..<max(last.upperBound, position + 1)
                } else {
                    runs.append(position..<position + 1)
                }
                found += 1
                return found != wanted.magnitude
            }
            // From the back, so that the other positions stay valid.
            if wanted >= 0 { runs.reverse() }
            for run in runs { list.elements.remove(run) }
            return .integer(found)
        }
    }

    package static let positions: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = try PositionRequest(arguments)
        let list = try keys.read(ListValue.self, arguments[1])
        let wanted = request.count == 0 ? Int.max : request.count ?? 1
        var found = [Reply]()
        var skipped = 0
        list.search(arguments[2], fromEnd: request.rank < 0, length: request.length) { position in
            if skipped < abs(request.rank) - 1 { skipped += 1 } else { found.append(.integer(position)) }
            return found.count < wanted && found.count <= Reply.itemsMax
        }
        guard found.count <= Reply.itemsMax else { throw .replyTooLarge }
        return request.count == nil ? found.first ?? .null : .array(found)
    }
}

/// The options of LPOS.
private struct PositionRequest {
    var rank = 1
    /// Zero asks for all matches.
    var count: Int?
    var length = Int.max

    init(_ arguments: Arguments) throws(CommandError) {
        for index in stride(from: 3, to: arguments.count, by: 2) {
            guard index + 1 < arguments.count else { throw .syntax }
            if arguments.has("rank", at: index) {
                rank = try arguments.negatable(index + 1)
                guard rank != 0 else {
                    throw CommandError(
                        "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use "
                            + "negative to start from the end of the list")
                }
            } else if arguments.has("count", at: index) {
                count = try arguments.count(index + 1, CommandError("ERR COUNT can't be negative"))
            } else if arguments.has("maxlen", at: index) {
                let limit = try arguments.count(index + 1, CommandError("ERR MAXLEN can't be negative"))
                length = limit == 0 ? .max : limit
            } else {
                throw .syntax
            }
        }
    }
}
