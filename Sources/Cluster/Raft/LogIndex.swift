/// The number of a log entry. The first entry is 1; 0 stands before it.
package struct LogIndex: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64

    package static let zero = LogIndex(rawValue: 0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    package var next: LogIndex { LogIndex(rawValue: rawValue + 1) }

    /// Zero for zero.
    package var previous: LogIndex { LogIndex(rawValue: rawValue == 0 ? 0 : rawValue - 1) }

    package static func < (left: LogIndex, right: LogIndex) -> Bool { left.rawValue < right.rawValue }

    package var description: String { "\(rawValue)" }
}

/// A term has at most one leader (Raft §5.1). It rises with each election; 0 stands before the first one.
package struct Term: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64

    package static let zero = Term(rawValue: 0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    package var next: Term { Term(rawValue: rawValue + 1) }

    package static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }

    package var description: String { "\(rawValue)" }
}

/// An entry's index and term. Two logs that have the same position have the same entries up to it (Log Matching,
/// Raft §5.3).
///
/// Positions are ordered by term, then by index: the later position ends the more up-to-date log (Raft §5.4.1).
package struct LogPosition: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let index: LogIndex
    package let term: Term

    package static let zero = LogPosition(index: .zero, term: .zero)

    package init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    package static func < (left: LogPosition, right: LogPosition) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }

    package var description: String { "\(index)/\(term)" }
}
