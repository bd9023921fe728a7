import CacheEngine
import Reactor

// A negative index counts from the end of its array.
extension JSONCommands {
    package static let appendToArray: KeyedHandler = { keys, arguments throws(CommandError) in
        try insert(from: 3, at: nil, keys, arguments)
    }

    package static let insertIntoArray: KeyedHandler = { keys, arguments throws(CommandError) in
        try insert(from: 4, at: Int(try arguments.integer(3)), keys, arguments)
    }

    /// Inserts the words from `first` on. If `index` is nil, they go to the end.
    private static func insert(from first: Int, at index: Int?, _ keys: any Keyspace, _ arguments: Arguments)
        throws(CommandError) -> Reply
    {
        var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments[2]))
        let added = arguments.count - first
        var items: [UInt8] = []
        for wordIndex in first..<arguments.count {
            let value = try call.access.value(arguments[wordIndex])
            if value.isContainer(0) { call.edit.mayDeepen = true }
            if wordIndex > first { items.append(.comma) }
            items += value.source
        }

        return try call.reply(.array, arguments) { call, node throws(CommandError) in
            let elements = try call.children(node)
            let position = index.map(elements.position) ?? elements.count
            guard (0...elements.count).contains(position) else { throw CommandError("ERR index out of bounds") }
            if position == elements.count {
                call.edit.append(items, to: node)
            } else {
                call.edit.insert(items, before: elements[position])
            }
            return .integer(elements.count + added)
        }
    }

    /// Searches from `start` up to `stop`, where a `stop` of 0 means the end.
    package static let findInArray: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(6)
        let start = arguments.count > 4 ? Int(try arguments.integer(4)) : 0
        let stop = arguments.count > 5 ? Int(try arguments.integer(5)) : 0
        guard var call = try DocumentCall(keys, arguments[1], try DocumentPath(arguments[2]), isRead: true) else {
            throw .noDocument
        }
        let value = try call.access.value(arguments[3])
        return try call.reply(.array, arguments) { call, node throws(CommandError) in
            let elements = try call.children(node)
            let end = stop == 0 ? elements.count : min(elements.position(stop), elements.count)
            for index in stride(from: elements.nearestPosition(start), to: end, by: 1)
            where try value.isEqual(0, to: elements[index], of: call.edit.document, &call.access.budget) {
                // Unlike a filter, this keeps 3 and 3.0 apart.
                if value.typeName(0) == call.document.typeName(elements[index]) { return .integer(index) }
            }
            return .integer(-1)
        }
    }

    package static let popFromArray: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(4)
        let index = arguments.count > 3 ? Int(try arguments.integer(3)) : -1
        var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments, at: 2))
        return try call.reply(.array, arguments) { call, node throws(CommandError) in
            let elements = try call.children(node)
            guard !elements.isEmpty else { return .null }
            let element = elements[elements.nearestPosition(index)]
            let range = call.document.range(element)
            try call.access.budget.reserve(range.count)
            try call.access.budget.spend(bytes: range.count)
            call.edit.remove(element, through: element)
            return .bytes(Array(call.document.source[range]))
        }
    }

    /// Keeps the elements from `start` through `stop`.
    package static let trimArray: KeyedHandler = { keys, arguments throws(CommandError) in
        let start = Int(try arguments.integer(3))
        let stop = Int(try arguments.integer(4))
        var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments[2]))
        return try call.reply(.array, arguments) { call, node throws(CommandError) in
            let elements = try call.children(node)
            let first = min(max(elements.position(start), 0), elements.count)
            let end = max(first, min(elements.nearestPosition(stop) + 1, elements.count))
            for cut in [elements[..<first], elements[end...]] {
                if let first = cut.first, let last = cut.last { call.edit.remove(first, through: last) }
            }
            return .integer(end - first)
        }
    }
}

extension [Node] {
    fileprivate func position(_ index: Int) -> Int { index < 0 ? index + count : index }

    /// An index beyond either end stands for that end.
    fileprivate func nearestPosition(_ index: Int) -> Int { Swift.max(0, Swift.min(position(index), count - 1)) }
}
