import CacheEngine
import Reactor

/// A patch of RFC 7396: its objects merge with those of the target, their nulls remove members, and all else replaces.
struct MergePatch {
    private let patch: JSONDocument

    init(_ patch: JSONDocument) { self.patch = patch }

    /// Returns the document's text with each distinct match patched, an inner one before the one around it.
    func applied(to matches: [Node], of document: JSONDocument, _ access: inout DocumentAccess) throws(CommandError)
        -> [UInt8]
    {
        let bytesMax = access.keys.valueMax
        var edit = DocumentEdit(document)
        var previous = Node.max
        var heldBytes = 0
        // From back to front, since a change leaves the indexes of all earlier nodes as they are.
        for node in matches.sorted(by: >) where node != previous {
            if previous < edit.document.nodes[node].next {
                edit = DocumentEdit(try access.reread(try edit.text(bytesMax: bytesMax)))
                heldBytes = 0
            }
            let text = try applied(to: (edit.document, node), &access.budget)
            heldBytes += text.count
            guard heldBytes <= bytesMax else { throw .documentTooLarge(bytesMax) }
            edit.replace(node, with: text)
            previous = node
        }
        edit.mayDeepen = patch.isContainer(0) && matches != [0]
        return try edit.text(bytesMax: bytesMax)
    }

    /// Returns the text of one patched value.
    private func applied(to target: (document: JSONDocument, node: Node), _ budget: inout DocumentBudget)
        throws(CommandError)
        -> [UInt8]
    {
        var text: [UInt8] = []
        try write(0, over: target, to: &text, &budget)
        try budget.spend(bytes: 4 * text.count)
        return text
    }

    private func write(
        _ node: Node, over target: (document: JSONDocument, node: Node)?, to out: inout [UInt8],
        _ budget: inout DocumentBudget
    ) throws(CommandError) {
        guard patch.kind(node) == .object else { return out.append(span: patch.text(node)) }
        var changes: [ArraySlice<UInt8>: Node] = [:]
        for child in patch.children(node) {
            try budget.spend(DocumentBudget.slowSteps, bytes: 4 * patch.range(child - 1).count)
            changes[patch.source[patch.range(child - 1)]] = child
        }
        func write(member change: Node, over old: (JSONDocument, Node)?) throws(CommandError) {
            guard patch.kind(change) != .null else { return }
            out.append(span: patch.text(change - 1))
            out.append(.colon)
            try self.write(change, over: old, to: &out, &budget)
            out.append(.comma)
        }

        out.append(UInt8(ascii: "{"))
        if let (document, object) = target, document.kind(object) == .object {
            for child in try document.children(object, &budget) {
                if let change = changes.removeValue(forKey: document.source[document.range(child - 1)]) {
                    try write(member: change, over: (document, child))
                } else {
                    out += document.source[document.rangeWithName(child)]
                    out.append(.comma)
                }
            }
        }
        for change in changes.values.sorted() { try write(member: change, over: nil) }
        out.closeList(with: UInt8(ascii: "}"))
    }
}
