import Reactor

/// The changes of one command, as splices of a document's text.
///
/// All refer to the original text, so no change shifts another. A splice within replaced or removed text is dropped,
/// and so is the repetition that a duplicate match causes.
struct DocumentEdit {
    let document: JSONDocument
    /// An array or an object is added, so the result's depth has to be checked.
    var mayDeepen = false
    private var splices: [Splice] = []

    private struct Splice {
        let range: Range<Int>
        /// Nil removes whole items of an array or object, with one comma next to them.
        let text: [UInt8]?
        var commaBefore = false
        var commaAfter = false
    }

    init(_ document: JSONDocument) { self.document = document }

    var isEmpty: Bool { splices.isEmpty }

    /// The number of splices that take effect.
    var count: Int { effective.count }

    mutating func replace(_ node: Node, with text: [UInt8]) {
        splices.append(Splice(range: document.range(node), text: text))
    }

    /// Removes the neighbouring elements or members from `first` through `last`.
    mutating func remove(_ first: Node, through last: Node) {
        splices.append(
            Splice(range: document.rangeWithName(first).lowerBound..<document.range(last).upperBound, text: nil))
    }

    mutating func insert(_ items: [UInt8], before element: Node) {
        let start = document.range(element).lowerBound
        splices.append(Splice(range: start..<start, text: items, commaAfter: true))
    }

    /// Adds items to an array or an object, or characters to a string.
    mutating func append(_ text: [UInt8], to node: Node) {
        let end = document.range(node).upperBound - 1
        splices.append(Splice(range: end..<end, text: text, commaBefore: document.hasChildren(node)))
    }

    private var effective: [Splice] {
        guard splices.count > 1 else { return splices }
        var outermost: [Splice] = []
        for splice in splices.sorted(by: { $0.range.lowerBound < $1.range.lowerBound }) {
            if let last = outermost.last?.range, splice.range == last || splice.range.lowerBound < last.upperBound {
                continue
            }
            outermost.append(splice)
        }
        return outermost
    }

    /// The changed text. A document that is over `bytesMax` already may still shrink.
    func text(bytesMax: Int) throws(CommandError) -> [UInt8] {
        let source = document.source
        let splices = effective
        let size = splices.reduce(source.count) { size, splice in
            size - splice.range.count + (splice.text?.count ?? 0) + (splice.commaBefore || splice.commaAfter ? 1 : 0)
        }
        guard size <= max(bytesMax, source.count) else { throw .documentTooLarge(bytesMax) }

        var out: [UInt8] = []
        out.reserveCapacity(size)
        var at = 0
        for splice in splices {
            out.append(span: source.span.extracting(at..<splice.range.lowerBound))
            at = splice.range.upperBound
            if let text = splice.text {
                if splice.commaBefore { out.append(.comma) }
                out.append(span: text.span)
                if splice.commaAfter { out.append(.comma) }
            } else if source[at] == .comma {
                at += 1
            } else if out.last == .comma {
                out.removeLast()
            }
        }
        out.append(span: source.span.extracting(at...))
        // Each new node takes a byte at least.
        let nodesAtMost = splices.reduce(document.nodes.count) { $0 + ($1.text?.count ?? 0) }
        if mayDeepen || nodesAtMost > DocumentLimits.nodesMax { _ = try JSONDocument(text: out) }
        return out
    }
}
