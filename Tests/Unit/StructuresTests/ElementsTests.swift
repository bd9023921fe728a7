import Cluster
import Structures
import TestSupport
import Testing

struct ElementsTests {
    private static let base = Journal.Base(keyHash: 7, version: Version(time: 1, node: 1))

    private func element(_ random: inout SeededRandom) -> [UInt8] {
        let length = Int.random(in: 0..<200, using: &random) == 0 ? 5_000 : Int.random(in: 0...150, using: &random)
        return (0..<min(length, 12)).map { _ in .random(in: 0...2, using: &random) }
            + Array(repeating: 9, count: max(0, length - 12))
    }

    private func all(_ elements: Elements, in range: Range<Int>? = nil, reversed: Bool = false) -> [[UInt8]] {
        var found: [[UInt8]] = []
        elements.forEach(in: range ?? 0..<elements.count, reversed: reversed) { element in
            found.append(element.indices.map { element[$0] })
            return true
        }
        return found
    }

    /// One random splice, most of them at an end.
    private func splice(_ elements: inout Elements, _ twin: inout [[UInt8]], grows: Bool, _ random: inout SeededRandom)
    {
        let (new, choice) = (element(&random), Int.random(in: 0..<100, using: &random))
        let index = [0, twin.count, Int.random(in: 0...twin.count, using: &random)].randomElement(using: &random)!
        if twin.isEmpty || choice < (grows ? 85 : 30) {
            elements.insert(new.span, at: index)
            twin.insert(new, at: index)
        } else if choice % 3 == 0 {
            elements.replace(at: min(index, twin.count - 1), with: new.span)
            twin[min(index, twin.count - 1)] = new
        } else {
            let length = !grows && choice > 95 ? Int.random(in: 0...900, using: &random) : 1
            let range = max(0, index - length)..<max(index, min(length, twin.count))
            elements.remove(range)
            twin.removeSubrange(range)
        }
    }

    @Test(.optimisedOnly, arguments: UInt64(1)...4)
    func aTreeHoldsWhatAnArrayHoldsAndItsJournalRepeatsIt(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (elements, twin) = (Elements(), [[UInt8]]())
        for round in 0..<12 {
            let (before, twinBefore) = (elements, twin)
            elements.journal = Journal(base: Self.base)
            for _ in 0..<900 { splice(&elements, &twin, grows: round < 9, &random) }
            #expect(all(elements) == twin)
            #expect(all(before) == twinBefore, "a copy has changed")
            #expect(elements.byteCount == elements.flat.count)

            var copy = before
            let splices = elements.journal!.splices
            let isApplied = copy.apply(splices: splices.span)
            #expect(isApplied && copy.flat == elements.flat)

            guard !twin.isEmpty else { continue }
            let start = Int.random(in: twin.indices, using: &random)
            let range = start..<Int.random(in: start...twin.count, using: &random)
            #expect(all(elements, in: range, reversed: true) == twin[range].reversed())
            #expect(elements[start] == twin[start])
        }
    }

    @Test(arguments: UInt64(1)...4) func anInPlaceUndoUndoesEditsAndTheJournalRepeatsThat(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (elements, twin) = (Elements(), [[UInt8]]())
        for round in 0..<20 {
            let (before, twinBefore) = (elements.flat, twin)
            var copy = Elements()
            for element in twin { copy.append(element.span) }
            elements.journal = Journal(base: Self.base)
            var inPlaceUndo: InPlaceUndo? = InPlaceUndo()
            for _ in 0..<[1, 10, 300][round % 3] {
                elements.edit(recordingIn: &inPlaceUndo) { splice(&$0, &twin, grows: round < 15, &random) }
            }
            let undone = elements.reversed(by: inPlaceUndo!)
            #expect(all(undone) == twinBefore)
            #expect(all(elements) == twin)
            let splices = undone.journal!.splices
            let isApplied = copy.apply(splices: splices.span)
            #expect(isApplied && copy.flat == before)
        }
    }

    @Test(arguments: [false, true]) func aJournalKeepsOnlyTheLastTextOfASoleElement(isRefilled: Bool) {
        var elements = Elements()
        elements.append([1].span)
        var copy = elements
        elements.journal = Journal(base: Self.base)
        if isRefilled {
            elements.replace(at: 0, with: [2].span)
            elements.append([3].span)
            elements.remove(0..<1)
        }
        for number: UInt8 in 1...60 { elements.replace(at: 0, with: Array(repeating: number, count: 1_000).span) }
        let splices = elements.journal!.splices
        let isApplied = copy.apply(splices: splices.span)
        #expect(isApplied && copy.flat == elements.flat && (isRefilled || splices.count < 1_010))
    }

    @Test func aSearchFindsThePlaceThatKeepsTheOrder() {
        var random = SeededRandom(seed: 9)
        var (elements, twin) = (Elements(), [[UInt8]]())
        for _ in 0..<5_000 {
            let new = element(&random)
            elements.insert(new.span, at: elements.firstIndex(notBelow: new.span))
            twin.append(new)
        }
        twin.sort { $0.lexicographicallyPrecedes($1) }
        #expect(all(elements) == twin)
        for index in stride(from: 0, to: twin.count, by: 37) {
            let probe = twin[index]
            #expect(elements.firstIndex(notBelow: probe.span) == twin.firstIndex(of: probe))
        }
    }

    /// Elements are a key of 1 byte, a name of 1 byte and a value. Those with one key span several leaves.
    @Test(.optimisedOnly) func aPutInOneDescentMakesTheSameSplicesAsASearchAndASplice() {
        var random = SeededRandom(seed: 1)
        var (quick, plain) = (Elements(), Elements())
        (quick.journal, plain.journal) = (Journal(base: Self.base), Journal(base: Self.base))
        for _ in 0..<5_000 {
            let new =
                [UInt8.random(in: 0...30, using: &random), .random(in: 0...70, using: &random)] + element(&random)
            let probe = [new[0]]
            var index = plain.firstIndex(notBelow: probe.span)
            while index < plain.count, plain[index][0] == new[0], plain[index][1] != new[1] { index += 1 }
            #expect(quick.scan(from: probe.span) { $0[0] == new[0] && $0[1] != new[1] } == index)
            let replaces = index < plain.count && plain[index][..<2] == new[..<2]
            if replaces { plain.replace(at: index, with: new.span) } else { plain.insert(new.span, at: index) }
            let replaced = quick.put(new.span, notBelow: probe.span) {
                $0[0] != new[0] ? .insertBefore : $0[1] == new[1] ? .replace : .pass
            }
            #expect(replaced == replaces)
        }
        #expect(quick.flat == plain.flat && quick.journal == plain.journal && quick.byteCount == plain.byteCount)
    }

    @Test func partsAddUpToTheWhole() {
        var random = SeededRandom(seed: 3)
        var (elements, copy) = (Elements(), Elements())
        for _ in 0..<3_000 {
            let new = element(&random)
            elements.append(new.span)
        }
        while copy.count < elements.count {
            let (run, end) = elements.part(from: copy.count, bytesMax: 2_000)
            #expect(run.count <= 2_000 || end == copy.count + 1)
            let isAppended = copy.append(run: run.span)
            #expect(isAppended && copy.count == end)
        }
        #expect(copy.flat == elements.flat)
    }

    @Test func aDrainedListGivesItsMemoryBack() {
        var elements = Elements()
        let element = [UInt8](repeating: 1, count: 20)
        for _ in 0..<50_000 { elements.append(element.span) }
        #expect(elements.footprint < 50_000 * 29)
        for index in stride(from: 49_999, to: 0, by: -1) where index % 50 != 0 { elements.remove(index..<index + 1) }
        #expect(elements.count == 1_000 && elements.footprint < 1_000 * 100)
    }

    @Test func malformedSplicesChangeNothing() {
        var random = SeededRandom(seed: 5)
        let flat: [UInt8] = [1, 7, 2, 8, 9, 0]
        var refused = 0
        for _ in 0..<20_000 {
            var elements = Elements(flat: flat.span)
            let bytes = (0..<Int.random(in: 1...9, using: &random)).map { _ in
                UInt8.random(in: 0...8, using: &random) == 8 ? 0xFF : UInt8.random(in: 0...4, using: &random)
            }
            guard !elements.apply(splices: bytes.span) else { continue }
            refused += 1
            #expect(elements.flat == flat)
        }
        #expect(refused > 1_000)
    }
}
