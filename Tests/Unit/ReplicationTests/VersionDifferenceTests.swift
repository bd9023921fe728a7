import Cluster
import TestSupport
import Testing

@testable import Replication

struct VersionDifferenceTests {
    private func held(_ keyHash: UInt64, _ time: UInt64, isTombstone: Bool = false) -> HeldVersion {
        HeldVersion(keyHash: keyHash, version: Version(time: time, node: 1), isTombstone: isTombstone)
    }

    private func difference(
        _ mine: [HeldVersion], _ theirs: [HeldVersion], voidThrough: UInt64 = 0
    ) -> [[UInt64]] {
        var difference = VersionDifference(voidThrough: Version(time: voidThrough, node: 1))
        difference.add(mine: mine, theirs: theirs)
        return [difference.newerHere, difference.newerThere]
    }

    @Test func equalVersionsGiveNoDifference() {
        #expect(difference([held(1, 5), held(2, 6)], [held(1, 5), held(2, 6)]) == [[], []])
        #expect(difference([], []) == [[], []])
    }

    @Test func theNewerSideIsNamed() {
        #expect(difference([held(1, 5), held(3, 9)], [held(1, 6), held(2, 1), held(3, 8)]) == [[3], [1, 2]])
    }

    /// An entry and its tombstone have one version. Whoever asked for the entry would be sent it for ever.
    @Test func aTombstoneIsNewerThanTheEntryThatItEnded() {
        #expect(difference([held(1, 5)], [held(1, 5, isTombstone: true)]) == [[], [1]])
        #expect(difference([held(1, 5, isTombstone: true)], [held(1, 5)]) == [[1], []])
        #expect(difference([held(1, 5, isTombstone: true)], [held(1, 6)]) == [[], [1]])
    }

    /// After FLUSHALL the others hold much that is not to come back (cache rule: tombstones).
    @Test func entriesThatAreVoidHereAreNotRequested() {
        let mine = [held(0, 5, isTombstone: true), held(3, 6)]
        #expect(difference(mine, [held(1, 4), held(2, 5), held(3, 6), held(4, 7)], voidThrough: 5) == [[0], [4]])
        #expect(difference(mine, [held(0, 3, isTombstone: true), held(3, 6)], voidThrough: 5) == [[0], []])
    }

    /// Against a naive twin: one key per hash.
    @Test(arguments: 0..<20 as Range<UInt64>) func randomSidesDifferWhereTheirVersionsDo(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        func side() -> [UInt64: UInt64] {
            var side: [UInt64: UInt64] = [:]
            for _ in 0..<Int.random(in: 0...40, using: &random) {
                side[UInt64.random(in: 0..<50, using: &random)] = UInt64.random(in: 1...3, using: &random)
            }
            return side
        }
        let (mine, theirs) = (side(), side())
        func list(_ side: [UInt64: UInt64]) -> [HeldVersion] {
            side.sorted { $0.key < $1.key }.map { held($0.key, $0.value) }
        }
        let newer = [
            mine.filter { $0.value > theirs[$0.key] ?? 0 }.keys.sorted(),
            theirs.filter { $0.value > mine[$0.key] ?? 0 }.keys.sorted(),
        ]
        #expect(difference(list(mine), list(theirs)) == newer, "seed \(seed)")
    }
}

struct ChunksTests {
    /// Elements that stand for their sizes.
    private func chunks(_ sizes: [Int], countMax: Int = 3, bytesMax: Int = 10) -> [[Int]] {
        sizes.chunks(countMax: countMax, bytesMax: bytesMax) { $0 }
    }

    @Test func chunksAreAsFewAsFit() {
        #expect(chunks([]) == [])
        #expect(chunks([1, 1, 1, 1]) == [[1, 1, 1], [1]])
        #expect(chunks([5, 5, 1]) == [[5, 5], [1]])
    }

    @Test func anOversizedItemGetsItsOwnChunk() {
        #expect(chunks([1, 99, 1, 99]) == [[1], [99], [1], [99]])
    }
}
