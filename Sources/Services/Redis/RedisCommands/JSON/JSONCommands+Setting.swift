import CacheEngine
package import Reactor

// The commands that may create a document.
extension JSONCommands {
    package static let set: KeyedHandler = { keys, arguments throws(CommandError) in
        let onlyNew = arguments.count == 5 && arguments.has("nx", at: 4)
        let onlyOld = arguments.count == 5 && arguments.has("xx", at: 4)
        guard arguments.count == 4 || onlyNew || onlyOld else { throw .syntax }
        var access = DocumentAccess(keys)
        let path = try DocumentPath(arguments[2])
        let value = try access.value(arguments[3])
        if path.segments.isEmpty {
            let length = try access.text(arguments[1], isCounted: false)?.count
            guard length == nil ? !onlyOld : !onlyNew else { return .null }
            try access.save(value.source, as: arguments[1], over: length)
            return .ok
        }

        guard let document = try access.load(arguments[1], isCounted: false) else {
            if onlyOld { return .null } else { throw .notAtRoot }
        }
        let matches = try document.matches(path.segments, &access.budget)
        guard matches.isEmpty ? !onlyOld : !onlyNew else { return .null }
        let edit = try document.setting(value, at: path, matches, &access.budget)
        try access.save(edit, as: arguments[1])
        return edit.isEmpty ? .null : .ok
    }

    /// Throws if a path or a value of JSON.MSET is malformed. A cluster asks before it runs any part of the command.
    package static func checkTriples(_ arguments: Arguments) throws(CommandError) {
        for index in stride(from: 3, to: arguments.count, by: 3) {
            _ = try DocumentPath(arguments[index - 1])
            _ = try JSONDocument(argument: arguments[index])
        }
    }

    package static let setMany: KeyedHandler = { keys, arguments throws(CommandError) in
        guard arguments.count % 3 == 1 else { throw .arity("json.mset") }
        var access = DocumentAccess(keys)
        var order: [(key: [UInt8], length: Int?)] = []
        var texts: [[UInt8]: [UInt8]] = [:]
        for index in stride(from: 1, to: arguments.count, by: 3) {
            let key = arguments.bytes(index)
            let path = try DocumentPath(arguments[index + 1])
            let value = try access.value(arguments[index + 2])
            let document =
                if let text = texts[key] { try access.reread(text) } else {
                    try access.load(key.span, isCounted: false)
                }
            if texts[key] == nil { order.append((key, document?.source.count)) }
            guard let document else {
                guard path.segments.isEmpty else { throw .notAtRoot }
                texts[key] = value.source
                continue
            }

            let matches = try document.matches(path.segments, &access.budget)
            let edit = try document.setting(value, at: path, matches, &access.budget)
            guard !edit.isEmpty else { throw .missingPath(arguments[index + 1]) }
            let text = try edit.text(bytesMax: keys.valueMax)
            // The new texts are held until all are known, so they are limited like a reply.
            do { try access.budget.reserve(text.count - (texts[key]?.count ?? 0)) } catch { throw .outOfMemory }
            texts[key] = text
        }

        var formers: [StoredEntry?] = []
        do throws(CommandError) {
            for (key, length) in order {
                let former = keys.copy(of: key.span, isCounted: false)
                if let text = texts[key] { try access.save(text, as: key.span, over: length) }
                formers.append(former)
            }
        } catch {
            for (saved, former) in zip(order, formers) { keys.restore(saved.key.span, former) }
            throw error
        }
        return .ok
    }

    package static let merge: KeyedHandler = { keys, arguments throws(CommandError) in
        var access = DocumentAccess(keys)
        let path = try DocumentPath(arguments[2])
        let value = try access.value(arguments[3])
        // As in Redis, a value that the merge creates keeps its nulls.
        guard let document = try access.load(arguments[1], isCounted: false) else {
            guard path.segments.isEmpty else { throw .notAtRoot }
            try access.save(value.source, as: arguments[1], over: nil)
            return .ok
        }

        let matches = try document.matches(path.segments, &access.budget)
        guard matches.isEmpty else {
            let text = try MergePatch(value).applied(to: matches, of: document, &access)
            try access.save(text, as: arguments[1], over: document.source.count)
            return .ok
        }
        let edit = try document.setting(value, at: path, [], &access.budget)
        try access.save(edit, as: arguments[1])
        return edit.isEmpty ? .null : .ok
    }
}

extension JSONDocument {
    /// Replaces the matches. If there are none, it adds the member that the path names, provided that its object
    /// exists.
    fileprivate func setting(
        _ value: JSONDocument, at path: DocumentPath, _ matches: [Node], _ budget: inout DocumentBudget
    ) throws(CommandError) -> DocumentEdit {
        var edit = DocumentEdit(self)
        edit.mayDeepen = value.isContainer(0)
        for node in matches { edit.replace(node, with: value.source) }
        guard matches.isEmpty else { return edit }

        guard path.segments.allSatisfy(\.isSingular) else { throw CommandError("ERR wrong static path") }
        guard case .name(let name) = path.segments.last?.selectors[0] else {
            throw CommandError("ERR array index out of range")
        }
        for parent in try self.matches(path.segments.dropLast(), &budget) where kind(parent) == .object {
            edit.append(name + [.colon] + value.source, to: parent)
        }
        return edit
    }
}
