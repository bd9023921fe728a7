import Reactor

// Documents are stored as **canonical text**: no white space, no repeated names, and only the escapes that JSON
// demands. Numbers keep their spelling, and members their order.
extension JSONDocument {
    /// Reads a client's JSON. Of repeated names the last value counts, in the place of the first.
    init(argument: Span<UInt8>) throws(CommandError) {
        let bytes = [UInt8](span: argument)
        // The reader finds repeated names faster than a dictionary does, and few documents have any.
        let limits = DocumentLimits.reader
        let strict = JSONLimits(depthMax: limits.depthMax, nodesMax: limits.nodesMax, bytesMax: limits.bytesMax)
        let distinct = try? JSONDocument(bytes, limits: strict)
        let given = if let distinct { distinct } else { try JSONDocument(text: bytes) }

        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        try given.writeCanonical(0, hasRepeatedNames: distinct == nil, to: &text)
        self = text.span.isEqual(to: argument) ? given : try JSONDocument(text: text)
    }

    private func writeCanonical(_ node: Node, hasRepeatedNames: Bool, to out: inout [UInt8]) throws(CommandError) {
        let tag = nodes[node].tag
        guard isContainer(node) else { return try writeScalar(node, to: &out) }
        func write(_ child: Node) throws(CommandError) {
            if tag == .object {
                try writeScalar(child - 1, to: &out)
                out.append(.colon)
            }
            try writeCanonical(child, hasRepeatedNames: hasRepeatedNames, to: &out)
            out.append(.comma)
        }

        out.append(source[range(node).lowerBound])
        if tag == .object, hasRepeatedNames {
            for child in distinctMembers(node) { try write(child) }
        } else {
            for child in children(node) { try write(child) }
        }
        out.closeList(with: source[range(node).upperBound - 1])
    }

    private func writeScalar(_ node: Node, to out: inout [UInt8]) throws(CommandError) {
        guard nodes[node].tag != .escapedString else { return out.append(quoting: decoded(node).span) }
        let text = text(node)
        if nodes[node].tag == .number, Self.mayOverflow(text), value(at: node).double == nil {
            throw CommandError("ERR invalid JSON: a number is out of range")
        }
        out.append(span: text)
    }

    private static func mayOverflow(_ number: Span<UInt8>) -> Bool {
        for index in number.indices where number[index] | 0x20 == UInt8(ascii: "e") { return true }
        return number.count > 300
    }

    private func distinctMembers(_ node: Node) -> [Node] {
        var indexes: [[UInt8]: Int] = [:]
        var members: [Node] = []
        for child in children(node) {
            let name = decoded(child - 1)
            if let index = indexes[name] {
                members[index] = child
            } else {
                indexes[name] = members.count
                members.append(child)
            }
        }
        return members
    }
}

extension [UInt8] {
    /// Ends an array or object, each of whose items was written with a comma behind it.
    mutating func closeList(with bracket: UInt8) {
        if last == .comma { removeLast() }
        append(bracket)
    }

    /// Appends UTF-8 as a canonical string. These bytes are stored and compared, so the escapes never change.
    mutating func append(quoting text: Span<UInt8>) {
        append(.quote)
        for index in text.indices {
            switch text[index] {
            case .quote, .backslash: self += [.backslash, text[index]]
            case 0x08: self += #"\b"#.utf8
            case 0x09: self += #"\t"#.utf8
            case 0x0A: self += #"\n"#.utf8
            case 0x0C: self += #"\f"#.utf8
            case 0x0D: self += #"\r"#.utf8
            case let byte where byte < 0x20:
                self += (#"\u00"# + (byte < 0x10 ? "0" : "") + String(byte, radix: 16)).utf8
            case let byte: append(byte)
            }
        }
        append(.quote)
    }
}
