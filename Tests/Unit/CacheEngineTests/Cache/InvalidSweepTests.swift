import Cluster
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct InvalidSweepTests {
    private static let keys = (0..<100).map { bytes("{here}\($0)") }
    private static let now: UInt64 = 1_700_000_000_000

    /// A shard with one partition, and the entries with tag 7 that another primary has written for it.
    private func shard(isPrimary: Bool) throws -> (ShardBox, [ReplicaEntry]) {
        let loop = Int(TableHarness.partition(of: Self.keys[0]).rawValue)
        var source = try TableHarness(loop: loop, loopCount: PartitionID.count)
        source.table.setPrimaryEpoch(at: 0, isPrimary: true, leavesTombstones: false)
        for key in Self.keys { try source.put(key, [1], tags: [7]) }

        var random = SeededRandom(seed: 1)
        let empty = try TableHarness(loop: loop, loopCount: PartitionID.count)
        let box = ShardBox(
            ShardContents(table: empty.table, tags: TagStamps(using: &random), clock: HybridClock(node: 1)))
        box.contents.table.setPrimaryEpoch(at: 0, isPrimary: isPrimary, leavesTombstones: false)
        return (box, source.table.takeChanges().parts.flatMap(\.written))
    }

    private func apply(_ entries: some Sequence<ReplicaEntry>, to box: ShardBox) {
        for entry in entries { _ = box.contents.table.apply(entry, at: 0, now: Self.now) }
    }

    private func invalidate(_ tag: UInt64, in box: ShardBox) {
        box.contents.tags.invalidate(tag, at: Version(milliseconds: Self.now + 1, counter: 0, node: 0))
    }

    /// Returns the entries that the sweep removes, and checks that it then rests.
    private func sweep(_ box: ShardBox) -> Int {
        let removed = (0..<500).reduce(0) { sum, _ in sum + box.contents.dropSomeInvalid(visits: 8) }
        for _ in 0..<3 {
            _ = box.contents.dropSomeInvalid(visits: 1)
            let cursor = box.contents.table.maintenance.invalidCursor
            #expect(cursor == .start)
        }
        return removed
    }

    @Test func itRestsAndResumesAfterATakeoverOrALateEntry() throws {
        let (box, entries) = try shard(isPrimary: false)
        apply(entries.prefix(60), to: box)
        invalidate(7, in: box)
        #expect(sweep(box) == 0)
        box.contents.table.setPrimaryEpoch(at: 0, isPrimary: true, leavesTombstones: false)
        #expect(sweep(box) == 60)
        apply(entries.dropFirst(60), to: box)
        #expect(sweep(box) == 40)
    }

    @Test(arguments: [false, true]) func aRiseDuringAPassCausesAnother(isFloor: Bool) throws {
        let (box, entries) = try shard(isPrimary: true)
        apply(entries, to: box)
        invalidate(8, in: box)
        _ = box.contents.dropSomeInvalid(visits: 50)
        if isFloor {
            box.contents.tags.merge(TagExcerpt(next: 0, floor: (Self.now + 1) << 16, stamps: []))
        } else {
            invalidate(7, in: box)
        }
        #expect(sweep(box) == 100)
    }
}
