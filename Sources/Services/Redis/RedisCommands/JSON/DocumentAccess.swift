import CacheEngine
import Reactor
import Structures

/// A JSON document. The stored format is one element, its canonical text.
struct DocumentValue: StructureValue {
    static var kind: ValueKind { .document }

    var elements: Elements

    init(_ elements: consuming Elements) { self.elements = elements }

    /// Nil if the key is absent.
    var text: [UInt8]? { elements.isEmpty ? nil : elements[0] }
}

/// One command's way to its documents.
struct DocumentAccess {
    let keys: any Keyspace
    var budget: DocumentBudget

    init(_ keys: any Keyspace) {
        self.keys = keys
        budget = DocumentBudget(replyBytesMax: min(Reply.copiedMax, keys.budget))
    }

    func text(_ key: Span<UInt8>, isCounted: Bool) throws(CommandError) -> [UInt8]? {
        try keys.read(DocumentValue.self, key, isCounted: isCounted).text
    }

    mutating func load(_ key: Span<UInt8>, isCounted: Bool) throws(CommandError) -> JSONDocument? {
        guard let text = try text(key, isCounted: isCounted) else { return nil }
        let document = try JSONDocument(text: text)
        budget.allow(for: document)
        return document
    }

    /// Reads a value that the client has sent.
    mutating func value(_ word: Span<UInt8>) throws(CommandError) -> JSONDocument {
        let value = try JSONDocument(argument: word)
        guard value.source.count <= keys.valueMax else { throw .documentTooLarge(keys.valueMax) }
        budget.allow(for: value)
        return value
    }

    /// Reads the result of one change, for another change in the same command.
    mutating func reread(_ text: [UInt8]) throws(CommandError) -> JSONDocument {
        let document = try JSONDocument(text: text)
        try budget.spend(DocumentBudget.steps(for: document))
        return document
    }

    func save(_ edit: DocumentEdit, as key: Span<UInt8>) throws(CommandError) {
        if !edit.isEmpty { try save(try edit.text(bytesMax: keys.valueMax), as: key, over: edit.document.source.count) }
    }

    /// Keeps the key's deadline. `length`: that of the stored text, or nil for a new key.
    func save(_ text: [UInt8], as key: Span<UInt8>, over length: Int?) throws(CommandError) {
        try keys.change(key, growth: max(0, text.count - (length ?? 0))) { (value: inout DocumentValue) in
            if !value.elements.isEmpty { return value.elements.replace(at: 0, with: text.span) }
            // Making room may have evicted the key. It must not come back without its deadline.
            if length == nil { value.elements.append(text.span) }
        }
    }
}

/// A command's key and path, which are its words 1 and 2, with the values that they select.
struct DocumentCall {
    var access: DocumentAccess
    var edit: DocumentEdit
    let matches: [Node]
    let isLegacy: Bool

    var document: JSONDocument { edit.document }

    /// Returns nil if the key is absent.
    init?(_ keys: any Keyspace, _ key: Span<UInt8>, _ path: DocumentPath, isRead: Bool) throws(CommandError) {
        access = DocumentAccess(keys)
        guard let document = try access.load(key, isCounted: isRead) else { return nil }
        edit = DocumentEdit(document)
        let all = try document.matches(path.segments, &access.budget)
        matches = isRead && path.isLegacy ? Array(all.prefix(1)) : all
        isLegacy = path.isLegacy
    }

    /// For a change, which needs an existing key.
    init(changing keys: any Keyspace, _ arguments: Arguments, _ path: DocumentPath) throws(CommandError) {
        guard let call = try DocumentCall(keys, arguments[1], path, isRead: false) else { throw .noDocument }
        self = call
    }

    /// Runs `body` for each match of `kind`, and has nil for the others. A legacy path gets only the last result, and
    /// an error if there is none.
    mutating func each<Outcome>(
        _ kind: JSONValue.Kind?, _ arguments: Arguments, _ body: (inout Self, Node) throws(CommandError) -> Outcome
    ) throws(CommandError) -> [Outcome?] {
        try access.budget.reserve(matches.count * MemoryLayout<Reply>.stride)
        var outcomes: [Outcome?] = []
        for node in matches {
            outcomes.append(kind == nil || document.kind(node) == kind ? try body(&self, node) : nil)
        }
        guard isLegacy else { return outcomes }
        if let last = outcomes.last(where: { $0 != nil }) { return [last] }
        guard let node = matches.first, let kind else { throw .missingPath(arguments[2]) }
        throw CommandError("WRONGTYPE wrong type of path value - expected \(kind) but found \(document.typeName(node))")
    }

    /// Like `each`, and saves the edit once all matches have succeeded.
    mutating func reply(
        _ kind: JSONValue.Kind?, _ arguments: Arguments, _ body: (inout Self, Node) throws(CommandError) -> Reply
    ) throws(CommandError) -> Reply {
        let replies = try each(kind, arguments, body).map { $0 ?? .null }
        try access.save(edit, as: arguments[1])
        return isLegacy ? replies[0] : .array(replies)
    }

    mutating func children(_ node: Node) throws(CommandError) -> [Node] {
        try edit.document.children(node, &access.budget)
    }
}

extension Arguments {
    /// For a command whose last words are optional.
    func requireAtMost(_ countMax: Int) throws(CommandError) {
        guard count <= countMax else { throw .arity(text(0).lowercased()) }
    }
}
