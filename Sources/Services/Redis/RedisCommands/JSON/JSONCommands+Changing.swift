import CacheEngine
import Reactor
import Structures

// Removing values, and changing booleans, numbers and strings.
extension JSONCommands {
    package static let delete: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(3)
        let path = try DocumentPath(arguments, at: 2)
        guard !path.segments.isEmpty else {
            return try keys.change(arguments[1]) { (value: inout DocumentValue) in
                defer { value.elements.remove(0..<value.elements.count) }
                return .flag(!value.elements.isEmpty)
            }
        }
        guard var call = try DocumentCall(keys, arguments[1], path, isRead: false) else { return .integer(0) }
        for node in call.matches { call.edit.remove(node, through: node) }
        try call.access.save(call.edit, as: arguments[1])
        return .integer(call.edit.count)
    }

    package static let clear: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(3)
        var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments, at: 2))
        let document = call.document
        let cleared: [JSONValue.Kind: [UInt8]] = [
            .array: Array("[]".utf8), .object: Array("{}".utf8), .number: Array("0".utf8),
        ]
        for node in call.matches {
            guard let text = cleared[document.kind(node)], !document.text(node).isEqual(to: text.span) else { continue }
            if document.kind(node) == .number, try document.number(node, &call.access.budget) == .integer(0) {
                continue
            }
            call.edit.replace(node, with: text)
        }
        try call.access.save(call.edit, as: arguments[1])
        return .integer(call.edit.count)
    }

    package static let toggle: KeyedHandler = { keys, arguments throws(CommandError) in
        var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments[2]))
        return try call.reply(.boolean, arguments) { call, node in
            let isTrue = call.document.nodes[node].tag == .false
            call.edit.replace(node, with: Array(isTrue.description.utf8))
            return call.isLegacy ? .text(isTrue.description) : .flag(isTrue)
        }
    }

    package static let increment = arithmetic(multiplies: false)
    package static let multiply = arithmetic(multiplies: true)

    /// The reply is JSON text in RESP2, and an array of numbers in RESP3.
    private static func arithmetic(multiplies: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            var call = try DocumentCall(changing: keys, arguments, try DocumentPath(arguments[2]))
            let value = try call.access.value(arguments[3])
            guard value.kind(0) == .number else { throw CommandError("ERR bad input number") }
            let operand = try value.number(0, &call.access.budget)
            let results = try call.each(.number, arguments) { call, node throws(CommandError) in
                let old = try call.edit.document.number(node, &call.access.budget)
                let new = try old.combined(with: operand, multiplies: multiplies)
                call.edit.replace(node, with: new.text)
                return new
            }
            try call.access.save(call.edit, as: arguments[1])

            let list = Array(results.map { $0?.text ?? Array("null".utf8) }.joined(separator: [.comma]))
            let text = call.isLegacy ? list : [UInt8(ascii: "[")] + list + [UInt8(ascii: "]")]
            return .versioned(two: .bytes(text), three: .array(results.map { $0?.reply ?? .null }))
        }
    }

    package static let appendString: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(4)
        var call = try DocumentCall(
            changing: keys, arguments, arguments.count == 4 ? try DocumentPath(arguments[2]) : .legacyRoot)
        let value = try call.access.value(arguments[arguments.count - 1])
        guard value.kind(0) == .string else { throw CommandError("ERR expected a JSON string, with its quotes") }
        let added = try value.length(ofString: 0, &call.access.budget)
        let characters = Array(value.source.dropFirst().dropLast())
        return try call.reply(.string, arguments) { call, node throws(CommandError) in
            call.edit.append(characters, to: node)
            return .integer(try call.edit.document.length(ofString: node, &call.access.budget) + added)
        }
    }
}
