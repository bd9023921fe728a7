import Reactor

extension JSONDocument {
    /// The values that a path selects, in the order of RFC 9535 and with duplicates.
    func matches(
        _ segments: [DocumentPath.Segment], from start: Node = 0, _ budget: inout DocumentBudget
    ) throws(CommandError) -> [Node] {
        if segments.allSatisfy({ $0.isSingular }) {
            return try match(segments, from: start, &budget).map { [$0] } ?? []
        }
        var current = [start]
        for segment in segments {
            try budget.spend(DocumentBudget.slowSteps)
            var found: [Node] = []
            for node in current {
                // The tape lists a value before all that it contains, which is the order that `..` needs.
                let visited = node..<(segment.descends ? nodes[node].next : node + 1)
                try budget.spend(visited.count)
                for parent in visited where hasChildren(parent) {
                    for selector in segment.selectors { try select(selector, in: parent, into: &found, &budget) }
                }
            }
            current = found
        }
        return current
    }

    /// Follows singular segments.
    private func match(
        _ segments: [DocumentPath.Segment], from start: Node, _ budget: inout DocumentBudget
    ) throws(CommandError) -> Node? {
        var node = start
        for segment in segments {
            guard let child = try child(segment.selectors[0], of: node, &budget) else { return nil }
            node = child
        }
        return node
    }

    private func child(
        _ selector: DocumentPath.Selector, of node: Node, _ budget: inout DocumentBudget
    ) throws(CommandError) -> Node? {
        if case .name(let name) = selector { return try member(name.span, of: node, &budget) }
        guard case .index(let index) = selector, nodes[node].tag == .array else { return nil }
        guard index >= 0 else { return try children(node, &budget).dropLast(-index - 1).last }
        for (childIndex, child) in children(node).enumerated() {
            try budget.spend()
            if childIndex == index { return child }
        }
        return nil
    }

    private func select(
        _ selector: DocumentPath.Selector, in node: Node, into found: inout [Node], _ budget: inout DocumentBudget
    ) throws(CommandError) {
        let before = found.count
        switch selector {
        case .name, .index: if let child = try child(selector, of: node, &budget) { found.append(child) }
        case .all: for child in children(node) { found.append(child) }
        case .filter(let condition):
            for child in children(node) where try holds(condition, at: child, &budget) { found.append(child) }
        case .slice(let start, let end, let step):
            guard nodes[node].tag == .array, step != 0 else { break }
            let elements = try children(node, &budget)
            let bounds = step > 0 ? 0...elements.count : -1...elements.count - 1
            let resolveIndex = { (index: Int) in
                min(max(index < 0 ? index + elements.count : index, bounds.lowerBound), bounds.upperBound)
            }
            let first = start.map(resolveIndex) ?? (step > 0 ? bounds.lowerBound : bounds.upperBound)
            let limit = end.map(resolveIndex) ?? (step > 0 ? bounds.upperBound : bounds.lowerBound)
            for index in stride(from: first, to: limit, by: step) { found.append(elements[index]) }
        }
        guard found.count <= nodes.count + DocumentLimits.spareMatchesMax else { throw .tooManySteps }
        // Each match costs the command some work later on.
        try budget.spend(1 + 2 * (found.count - before))
    }

    // MARK: Filters

    private func holds(
        _ condition: DocumentPath.Condition, at node: Node, _ budget: inout DocumentBudget
    ) throws(CommandError) -> Bool {
        try budget.spend(2)
        switch condition {
        case .any(let choices):
            for choice in choices where try holds(choice, at: node, &budget) { return true }
            return false
        case .all(let terms):
            for term in terms where try !holds(term, at: node, &budget) { return false }
            return true
        case .not(let inner): return try !holds(inner, at: node, &budget)
        case .exists(let query):
            let start = query.isAbsolute ? 0 : node
            if query.isSingular { return try match(query.segments, from: start, &budget) != nil }
            let repetitions = query.isAbsolute || query.segments.contains { $0.descends } ? 1 : 0
            budget.repetitions += repetitions
            defer { budget.repetitions -= repetitions }
            return try !matches(query.segments, from: start, &budget).isEmpty
        case .equal(let left, let right): return try compare(left, right, at: node, less: false, equal: true, &budget)
        case .less(let left, let right, let orEqual):
            return try compare(left, right, at: node, less: true, equal: orEqual, &budget)
        }
    }

    /// As in Redis, a missing value equals nothing, and arrays and objects have no order. By RFC 9535, a deletion by
    /// `@.used >= @.limit` would also take the objects that have neither member.
    private func compare(
        _ left: DocumentPath.Operand, _ right: DocumentPath.Operand, at node: Node, less: Bool, equal: Bool,
        _ budget: inout DocumentBudget
    ) throws(CommandError) -> Bool {
        let left = try resolve(left, at: node, &budget)
        let right = try resolve(right, at: node, &budget)
        guard let left, let right else { return false }
        if less, [.array, .object].contains(left.document.kind(left.node)) { return false }
        if less, try left.document.isLess(left.node, than: right.node, of: right.document, &budget) { return true }
        return equal ? try left.document.isEqual(left.node, to: right.node, of: right.document, &budget) : false
    }

    private func resolve(
        _ operand: DocumentPath.Operand, at node: Node, _ budget: inout DocumentBudget
    ) throws(CommandError) -> (document: JSONDocument, node: Node)? {
        switch operand {
        case .literal(let literal): (literal, 0)
        case .query(let query): try match(query.segments, from: query.isAbsolute ? 0 : node, &budget).map { (self, $0) }
        }
    }
}
