import Raft
import TestSupport
import Testing

struct LogOutlineTests {
    /// The same with a term for each entry.
    private struct Twin {
        var base = LogPosition.zero
        var terms: [Term] = []

        func position(_ offset: Int) -> LogPosition {
            LogPosition(index: LogIndex(rawValue: base.index.rawValue + UInt64(offset + 1)), term: terms[offset])
        }

        var all: [LogPosition] { [base] + terms.indices.map(position) }
    }

    @Test func anOutlineKnowsWhatTheWholeLogKnows() {
        var random = SeededRandom(seed: 7)
        for _ in 0..<200 {
            var (outline, twin) = (LogOutline(), Twin())
            for _ in 0..<30 {
                let index = LogIndex(rawValue: twin.base.index.rawValue + .random(in: 0...8, using: &random))
                let last = twin.all[twin.all.count - 1]
                switch Int.random(in: 0..<8, using: &random) {
                case 0 where index > twin.base.index:
                    outline.truncate(from: index)
                    twin.terms = Array(twin.terms.prefix(Int(index.rawValue - twin.base.index.rawValue) - 1))
                case 1 where index <= last.index:
                    outline.compact(through: index)
                    let count = Int(index.rawValue - twin.base.index.rawValue)
                    twin = Twin(base: twin.all[count], terms: Array(twin.terms.dropFirst(count)))
                default:
                    let term = Term(rawValue: last.term.rawValue + .random(in: 0...1, using: &random))
                    outline.append(LogPosition(index: last.index.next, term: term))
                    twin.terms.append(term)
                }
                compare(outline, twin, &random)
            }
        }
    }

    private func compare(_ outline: LogOutline, _ twin: Twin, _ random: inout SeededRandom) {
        let all = twin.all
        #expect(outline.last == all.last)
        #expect(outline.base == all.first)
        for position in all { #expect(outline.term(at: position.index) == position.term) }
        #expect(outline.term(at: all[all.count - 1].index.next) == nil)
        let index = LogIndex(rawValue: twin.base.index.rawValue + .random(in: 0...10, using: &random))
        let term = Term(rawValue: .random(in: 0...8, using: &random))
        #expect(outline.last(upTo: index, term: term) == all.last { $0.index <= index && $0.term <= term })
        let again = LogOutline(base: outline.base, terms: outline.terms, lastIndex: outline.lastIndex)
        #expect(again == outline)
    }
}
