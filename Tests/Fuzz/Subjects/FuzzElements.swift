import Cluster
import Reactor

@testable import Structures

/// `Elements` beside an array of arrays. The input is a run to start from and a journal of splices to apply, after a
/// byte that selects how many elements come first.
struct FuzzElements: FuzzSubject {
    static let name = "elements"
    static let lengthMax = 512

    private struct Start {
        var elements = Elements()
        var twin: [[UInt8]] = []
    }

    /// Empty, a full leaf, leaves of few long elements, and a full root that the next split makes higher.
    private let starts = [(0, 0), (32, 31), (6, 1_500), (1_024, 1)].map { count, length in
        var start = Start()
        start.twin = (0..<count).map { [UInt8](repeating: UInt8($0 % 251), count: length) }
        for element in start.twin { start.elements.append(element.span) }
        return start
    }

    var seeds: [[UInt8]] {
        let (run, splices): ([UInt8], [UInt8]) = ([1, 97, 0, 2, 98, 99], [1, 1, 1, 100, 0, 3, 0, 1, 4])
        return starts.indices.map { [UInt8](fields: [[UInt8($0)] + run, splices]) }
    }

    func run(_ input: [UInt8]) -> Bool {
        let fields = input.fields(countMax: 2)
        let start = fields[0].choice(at: 0, among: starts)
        let (run, splices) = (Array(fields[0].dropFirst()), fields.count > 1 ? fields[1] : [])
        var (elements, twin) = (start.elements, start.twin)
        elements.journal = Journal(base: Journal.Base(keyHash: 1, version: .zero))

        let isAppended = elements.append(run: run.span)
        let flat = Elements(flat: run.span)
        if isAppended { twin += (0..<flat.count).map { flat[$0] } }
        let isApplied = elements.apply(splices: splices.span)
        let spliced = apply(splices, to: twin)
        check(isApplied == (spliced != nil), "the twin disagrees on whether the splices fit")
        twin = spliced ?? twin
        checkEqual(elements, twin)

        var follower = start.elements
        let journal = elements.journal?.splices ?? []
        check(follower.apply(splices: journal.span), "its own journal is refused")
        check(follower.count == twin.count && follower.byteCount == elements.byteCount, "the journal leads elsewhere")
        return isAppended && isApplied
    }

    private func apply(_ splices: [UInt8], to start: [[UInt8]]) -> [[UInt8]]? {
        var twin = start
        let fits = Journal.forEachSplice(in: splices.span) { index, removed, element in
            guard index + removed <= twin.count else { return false }
            twin.replaceSubrange(index..<index + removed, with: element.map { [Array(splices[$0])] } ?? [])
            return true
        }
        return fits ? twin : nil
    }

    private func checkEqual(_ elements: Elements, _ twin: [[UInt8]]) {
        check(elements.count == twin.count, "\(elements.count) elements, not \(twin.count)")
        var (index, byteCount) = (0, 0)
        elements.forEach(in: 0..<elements.count) { element in
            let expected = twin[index]
            check(element.isEqual(to: expected.span), "element \(index) differs")
            (index, byteCount) = (index + 1, byteCount + ElementRun.length(of: element.count))
            return true
        }
        check(index == twin.count && byteCount == elements.byteCount, "\(index) elements of \(byteCount) bytes")
    }
}
