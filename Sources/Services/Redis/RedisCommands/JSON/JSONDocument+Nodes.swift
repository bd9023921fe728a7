import Reactor

/// The index of a value on a document's tape. The root is 0, and a member's name stands right before its value.
typealias Node = Int

// Reads a document in canonical text, in which equal strings have equal bytes.
extension JSONDocument {
    /// Also the way to check the depth of a changed document.
    init(text: [UInt8]) throws(CommandError) {
        do throws(JSONError) {
            try self.init(text, limits: DocumentLimits.reader)
        } catch {
            guard error.code != .tooDeep else { throw .documentTooDeep }
            throw CommandError("ERR invalid JSON: \(error.message) at line \(error.line) column \(error.column)")
        }
    }

    func kind(_ node: Node) -> JSONValue.Kind { value(at: node).kind }

    func range(_ node: Node) -> Range<Int> { Int(nodes[node].start)..<Int(nodes[node].end) }

    @_lifetime(borrow self)
    func text(_ node: Node) -> Span<UInt8> { source.span.extracting(range(node)) }

    /// The text of an element, or of a member with its name.
    func rangeWithName(_ node: Node) -> Range<Int> {
        let own = range(node)
        return source[own.lowerBound - 1] == .colon ? range(node - 1).lowerBound..<own.upperBound : own
    }

    func isContainer(_ node: Node) -> Bool { nodes[node].tag == .array || nodes[node].tag == .object }

    func hasChildren(_ node: Node) -> Bool { nodes[node].next > node + 1 }

    /// The elements of an array, or the values of an object. Empty for any other value.
    func children(_ node: Node) -> Children {
        Children(nodes: nodes, index: node + 1, end: nodes[node].next, gap: nodes[node].tag == .object ? 1 : 0)
    }

    func children(_ node: Node, _ budget: inout DocumentBudget) throws(CommandError) -> [Node] {
        let all = Array(children(node))
        try budget.spend(DocumentBudget.slowSteps + all.count)
        return all
    }

    struct Children: Sequence, IteratorProtocol {
        let nodes: [JSONNode]
        var index: Int
        let end: Int
        let gap: Int

        mutating func next() -> Node? {
            guard index < end else { return nil }
            let child = index + gap
            index = nodes[child].next
            return child
        }
    }

    /// `name` is canonical text, with its quotes.
    func member(_ name: Span<UInt8>, of node: Node, _ budget: inout DocumentBudget) throws(CommandError) -> Node? {
        guard nodes[node].tag == .object else { return nil }
        for child in children(node) {
            try budget.spend(bytes: name.count)
            if range(child - 1).count == name.count, text(child - 1).isEqual(to: name) { return child }
        }
        return nil
    }

    /// The bytes of a string without quotes and escapes.
    func decoded(_ node: Node) -> [UInt8] {
        guard nodes[node].tag == .escapedString else { return Array(source[range(node).dropFirst().dropLast()]) }
        var bytes: [UInt8] = []
        value(at: node).decode(into: &bytes)
        return bytes
    }

    func length(ofString node: Node, _ budget: inout DocumentBudget) throws(CommandError) -> Int {
        guard nodes[node].tag == .escapedString else { return range(node).count - 2 }
        try budget.spend(DocumentBudget.slowSteps, bytes: 8 * range(node).count)
        return decoded(node).count
    }

    /// The name that JSON.TYPE gives.
    func typeName(_ node: Node) -> String {
        let value = value(at: node)
        return switch value.kind {
        case .null: "null"
        case .boolean: "boolean"
        case .number: range(node).count <= 20 && (value.int64 != nil || value.uint64 != nil) ? "integer" : "number"
        case .string: "string"
        case .array: "array"
        case .object: "object"
        }
    }
}

// MARK: - Comparing

extension JSONDocument {
    /// Numbers are compared by value, and the order of members does not matter.
    func isEqual(
        _ node: Node, to other: Node, of document: JSONDocument, _ budget: inout DocumentBudget
    ) throws(CommandError) -> Bool {
        try budget.spend(2, bytes: min(range(node).count, document.range(other).count))
        if text(node).isEqual(to: document.text(other)) { return true }
        let kind = kind(node)
        guard kind == document.kind(other), nodes[node].next - node == document.nodes[other].next - other else {
            return false
        }
        if kind == .number { return try number(node, &budget) == document.number(other, &budget) }
        guard isContainer(node) else { return false }

        // Both have as many nodes, so the other one has nothing left once all children have found their equals.
        var elements = document.children(other)
        for child in children(node) {
            let twin = kind == .array ? elements.next() : try document.member(text(child - 1), of: other, &budget)
            guard let twin, try isEqual(child, to: twin, of: document, &budget) else { return false }
        }
        return true
    }

    /// Only two numbers or two strings have an order.
    func isLess(
        _ node: Node, than other: Node, of document: JSONDocument, _ budget: inout DocumentBudget
    ) throws(CommandError) -> Bool {
        let kind = kind(node)
        guard kind == document.kind(other) else { return false }
        if kind == .number { return try number(node, &budget) < document.number(other, &budget) }
        guard kind == .string else { return false }
        try budget.spend(DocumentBudget.slowSteps, bytes: 8 * (range(node).count + document.range(other).count))
        return decoded(node).lexicographicallyPrecedes(document.decoded(other))
    }

    /// The node must be a number.
    func number(_ node: Node, _ budget: inout DocumentBudget) throws(CommandError) -> DocumentNumber {
        if let integer = value(at: node).int64 { return .integer(integer) }
        try budget.spend(DocumentBudget.slowSteps / 2, bytes: 8 * range(node).count)
        return .real(value(at: node).double ?? .infinity)
    }
}

extension UInt8 {
    static var quote: UInt8 { UInt8(ascii: "\"") }
    static var backslash: UInt8 { UInt8(ascii: "\\") }
    static var comma: UInt8 { UInt8(ascii: ",") }
    static var colon: UInt8 { UInt8(ascii: ":") }
}
