import Reactor

/// The way back from edits that were made in place. A copy would do the same, but then each edit would copy a path.
package struct InPlaceUndo: Sendable {
    /// For each splice its position, the number of elements that it inserted and of those that it removed, and these.
    fileprivate var steps: [UInt8] = []
    /// The value behind the last step, once further steps would cost more than a copy. Later splices are not recorded.
    fileprivate var copy: Elements?

    fileprivate static let stepBytesMax = 8 << 10
    /// A splice that removes more elements than this takes the copy at once.
    fileprivate static let removedMax = 8

    package init() {}
}

extension Elements {
    /// Lets `body` edit the elements, and records in `inPlaceUndo`, unless it is nil, how to undo that. `body` must
    /// splice the elements: a value that it assigned would have no way back.
    package mutating func edit(recordingIn inPlaceUndo: inout InPlaceUndo?, _ body: (inout Elements) -> Void) {
        guard case .some = inPlaceUndo, case .none = inPlaceUndo!.copy else { return body(&self) }
        makeUnique()
        swap(&storage!.inPlaceUndo, &inPlaceUndo)
        body(&self)
        makeUnique()
        swap(&storage!.inPlaceUndo, &inPlaceUndo)
        guard case .some = inPlaceUndo else { preconditionFailure("an edit has assigned its elements") }
    }

    @inline(never)
    mutating func recordInPlaceUndo(at index: Int, removing count: Int, inserts: Bool) {
        let own = storage!
        guard case .none = own.inPlaceUndo!.copy else { return }
        var byteCount = 3 * ElementRun.numberBytesMax
        for position in index..<index + min(count, InPlaceUndo.removedMax) {
            byteCount += ElementRun.length(of: element(at: position).count)
        }
        guard count <= InPlaceUndo.removedMax, own.inPlaceUndo!.steps.count + byteCount <= InPlaceUndo.stepBytesMax
        else {
            var copy = Elements()
            copy.storage = own.copy()
            copy.storage!.inPlaceUndo = nil
            own.inPlaceUndo!.copy = copy
            return
        }
        let elements = self
        if own.inPlaceUndo!.steps.isEmpty { own.inPlaceUndo!.steps.reserveCapacity(byteCount + 192) }
        own.inPlaceUndo!.steps.append(addingCapacity: byteCount) { room in
            ElementRun.append(number: index, to: &room)
            ElementRun.append(number: inserts ? 1 : 0, to: &room)
            ElementRun.append(number: count, to: &room)
            for position in index..<index + count {
                let old = elements.element(at: position)
                ElementRun.append(number: old.count, to: &room)
                room.append(span: old)
            }
        }
    }

    /// The value before the edits that `inPlaceUndo` has recorded. Its journal has those edits, and their opposites.
    package func reversed(by inPlaceUndo: InPlaceUndo) -> Elements {
        let all = inPlaceUndo.steps
        let bytes = all.span
        var steps: [(index: Int, inserted: Int, removed: [Range<Int>])] = []
        var offset = 0
        while let index = ElementRun.number(in: bytes, at: &offset) {
            let inserted = ElementRun.number(in: bytes, at: &offset)!
            var removed: [Range<Int>] = []
            for _ in 0..<ElementRun.number(in: bytes, at: &offset)! {
                removed.append(ElementRun.element(in: bytes, at: offset)!)
                offset = removed[removed.count - 1].upperBound
            }
            steps.append((index, inserted, removed))
        }
        var elements = inPlaceUndo.copy ?? self
        for (index, inserted, removed) in steps.reversed() {
            elements.remove(index..<index + inserted)
            for range in removed.reversed() { elements.insert(bytes.extracting(range), at: index) }
        }
        return elements
    }
}
