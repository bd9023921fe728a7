/// The terms of a log, without its entries, which are in the store. A term's entries lie together, so it takes one
/// position for each term that has any.
package struct LogOutline: Hashable, Sendable {
    /// The last entry that is no longer kept. Everything up to it is committed and in the machine.
    package private(set) var base: LogPosition
    /// The first kept entry of each term, in order.
    package private(set) var terms: [LogPosition]
    package private(set) var lastIndex: LogIndex

    /// - Parameters:
    ///   - terms: the first kept entry of each term, in order. Empty: none is kept.
    ///   - lastIndex: of the last entry that is kept; nil: `base`.
    package init(base: LogPosition = .zero, terms: [LogPosition] = [], lastIndex: LogIndex? = nil) {
        self.base = base
        self.terms = terms
        self.lastIndex = lastIndex ?? base.index
        precondition(terms.isEmpty == (self.lastIndex == base.index), "terms \(terms) end at \(self.lastIndex)")
        precondition(terms.first.map { $0.index == base.index.next } ?? true, "a gap after \(base)")
    }

    package var last: LogPosition {
        LogPosition(index: lastIndex, term: terms.last?.term ?? base.term)
    }

    /// Nil: no such entry is kept.
    package func term(at index: LogIndex) -> Term? {
        if index == base.index { return base.term }
        guard index > base.index, index <= lastIndex else { return nil }
        return terms.last { $0.index <= index }?.term
    }

    /// `index` must be that of a retained entry, or of `base`.
    package func position(at index: LogIndex) -> LogPosition {
        guard let term = term(at: index) else { preconditionFailure("entry \(index) of a log from \(base) to \(last)") }
        return LogPosition(index: index, term: term)
    }

    package func contains(_ position: LogPosition) -> Bool { term(at: position.index) == position.term }

    /// The last entry at or before `index` whose term is `term` at most. Nil: there is none that is kept.
    package func last(upTo index: LogIndex, term: Term) -> LogPosition? {
        guard index >= base.index else { return nil }
        var end = min(index, lastIndex)
        for first in terms.reversed() where first.index <= end {
            if first.term <= term { return LogPosition(index: end, term: first.term) }
            end = first.index.previous
        }
        return base.term <= term ? base : nil
    }

    package mutating func append(_ position: LogPosition) {
        precondition(position.index == lastIndex.next, "a gap: \(position) after \(last)")
        precondition(position.term >= last.term, "\(position) after \(last)")
        if terms.isEmpty || position.term > last.term { terms.append(position) }
        lastIndex = position.index
    }

    /// Drops `index` and what follows it.
    package mutating func truncate(from index: LogIndex) {
        precondition(index > base.index, "entry \(index) is committed, up to \(base)")
        guard index <= lastIndex else { return }
        lastIndex = index.previous
        terms.removeAll { $0.index >= index }
    }

    /// Forgets what lies before `index`, and that itself.
    package mutating func compact(through index: LogIndex) {
        guard index > base.index, let term = term(at: index) else { return }
        base = LogPosition(index: index, term: term)
        let rest = terms.last { $0.index <= index.next }
        terms.removeAll { $0.index <= index.next }
        if index < lastIndex, let rest { terms.insert(LogPosition(index: index.next, term: rest.term), at: 0) }
    }
}
