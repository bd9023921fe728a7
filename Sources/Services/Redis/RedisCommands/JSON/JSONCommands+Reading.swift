import CacheEngine
import Reactor

/// Redis' JSON commands.
package enum JSONCommands {
    package static let get: KeyedHandler = { keys, arguments throws(CommandError) in
        var access = DocumentAccess(keys)
        var layout = DocumentLayout()
        var paths: [(index: Int, path: DocumentPath)] = []
        var index = 2
        while index < arguments.count {
            if try layout.readOption(at: index, of: arguments) {
                index += 1
            } else if !arguments.has("noescape", at: index) {
                try access.budget.spend(
                    DocumentBudget.slowSteps * min(arguments[index].count, DocumentLimits.pathBytesMax))
                paths.append((index, try DocumentPath(arguments[index])))
            }
            index += 1
        }

        var text: [UInt8] = []
        let isLegacy = paths.allSatisfy { $0.path.isLegacy }
        if paths.count <= 1, paths.first?.path.segments.isEmpty != false {
            // The whole document needs no tape.
            guard let whole = try access.text(arguments[1], isCounted: true) else { return .null }
            text = isLegacy ? whole : [UInt8(ascii: "[")] + whole + [UInt8(ascii: "]")]
            return .bytes(try layout.apply(to: text, &access.budget))
        }

        guard let document = try access.load(arguments[1], isCounted: true) else { return .null }
        var written: Set<[UInt8]> = []
        for (index, path) in paths {
            if paths.count > 1 {
                guard written.insert(arguments.bytes(index)).inserted else { continue }
                text.append(text.isEmpty ? UInt8(ascii: "{") : .comma)
                text.append(quoting: arguments[index])
                text.append(.colon)
            }
            guard try document.write(path, isLegacy: isLegacy, to: &text, &access.budget) else {
                throw .missingPath(arguments[index])
            }
        }
        if paths.count > 1 { text.append(UInt8(ascii: "}")) }
        return .bytes(try layout.apply(to: text, &access.budget))
    }

    /// Like MGET, it answers null for a key of another type.
    package static let getMany: KeyedHandler = { keys, arguments throws(CommandError) in
        let path = try DocumentPath(arguments[arguments.count - 1])
        var access = DocumentAccess(keys)
        let replies = try keys.readEach(1..<arguments.count - 1, of: arguments) { key throws(CommandError) -> Reply in
            guard (keys.facts(of: key)?.kind ?? .document) == .document,
                let document = try access.load(key, isCounted: true)
            else { return .null }
            var text: [UInt8] = []
            return try document.write(path, isLegacy: path.isLegacy, to: &text, &access.budget) ? .bytes(text) : .null
        }
        guard Reply.array(replies).copiedBytes <= keys.repeatedBytesMax else {
            throw .replyExceeds(keys.repeatedBytesMax)
        }
        return .array(replies)
    }

    package static let type: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(3)
        var reply = Reply.null
        if var call = try DocumentCall(keys, arguments[1], try DocumentPath(arguments, at: 2), isRead: true),
            !call.isLegacy || !call.matches.isEmpty
        {
            reply = try call.reply(nil, arguments) { call, node in .text(call.document.typeName(node)) }
        }
        return .versioned(two: reply, three: .array([reply]))
    }

    package static let stringLength = inspecting(.string) { call, node throws(CommandError) in
        .integer(try call.edit.document.length(ofString: node, &call.access.budget))
    }

    package static let arrayLength = inspecting(.array) { call, node throws(CommandError) in
        .integer(try call.children(node).count)
    }

    package static let objectLength = inspecting(.object) { call, node throws(CommandError) in
        .integer(try call.children(node).count)
    }

    package static let objectKeys = inspecting(.object) { call, node throws(CommandError) in
        var names: [Reply] = []
        for child in try call.children(node) { names.append(try call.resp(child - 1, depth: 0)) }
        return .array(names)
    }

    package static let resp = inspecting(nil) { call, node throws(CommandError) in try call.resp(node, depth: 0) }

    /// The bytes of the values' text.
    package static let memory: KeyedHandler = { keys, arguments throws(CommandError) in
        try arguments.requireAtMost(4)
        let path = try DocumentPath(arguments, at: 3)
        guard var call = try DocumentCall(keys, arguments[2], path, isRead: true) else {
            return path.isLegacy ? .integer(0) : .array([])
        }
        guard !path.isLegacy || !call.matches.isEmpty else { throw .missingPath(arguments[3]) }
        return try call.reply(nil, arguments) { call, node in .integer(call.document.range(node).count) }
    }

    /// Redis answers a missing key with null or with an error, and likewise a missing object.
    private static func inspecting(
        _ kind: JSONValue.Kind?, _ body: @escaping @Sendable (inout DocumentCall, Node) throws(CommandError) -> Reply
    ) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            try arguments.requireAtMost(3)
            let path = try DocumentPath(arguments, at: 2)
            guard var call = try DocumentCall(keys, arguments[1], path, isRead: true) else {
                guard path.isLegacy || kind == nil else { throw .noDocument }
                return .null
            }
            if kind == .object, path.isLegacy, call.matches.isEmpty { return .null }
            return try call.reply(kind, arguments, body)
        }
    }
}

extension JSONDocument {
    /// Appends the array of all matches. If `isLegacy`, it appends the first one, and returns false if there is none.
    fileprivate func write(
        _ path: DocumentPath, isLegacy: Bool, to out: inout [UInt8], _ budget: inout DocumentBudget
    ) throws(CommandError) -> Bool {
        let found = try matches(path.segments, &budget).prefix(isLegacy ? 1 : .max)
        let size = found.reduce(2) { $0 + range($1).count + 1 }
        try budget.reserve(size)
        try budget.spend(bytes: size)
        if out.isEmpty { out.reserveCapacity(size) }
        guard !isLegacy else {
            if let node = found.first { out.append(span: text(node)) }
            return !found.isEmpty
        }

        out.append(UInt8(ascii: "["))
        for node in found {
            out.append(span: text(node))
            out.append(.comma)
        }
        out.closeList(with: UInt8(ascii: "]"))
        return true
    }
}

extension DocumentCall {
    /// A value in the form of JSON.RESP.
    fileprivate mutating func resp(_ node: Node, depth: Int) throws(CommandError) -> Reply {
        let document = document
        let bytes = document.isContainer(node) ? 0 : document.range(node).count
        try access.budget.reserve(MemoryLayout<Reply>.stride + bytes)
        try access.budget.spend(DocumentBudget.slowSteps / 2, bytes: 4 * bytes)
        switch document.nodes[node].tag {
        case .null: return .null
        case .true: return .status("true")
        case .false: return .status("false")
        case .number: return try document.number(node, &access.budget).reply
        case .plainString, .escapedString: return .bytes(document.decoded(node))
        case .array, .object: break
        }

        guard depth < DocumentLimits.replyDepthMax else {
            throw CommandError("ERR JSON.RESP gives at most \(DocumentLimits.replyDepthMax) levels: use JSON.GET")
        }
        let isObject = document.kind(node) == .object
        var items: [Reply] = [.status(isObject ? "{" : "[")]
        for child in document.children(node) {
            if isObject { items.append(try resp(child - 1, depth: depth)) }
            items.append(try resp(child, depth: depth + 1))
        }
        return .array(items)
    }
}
