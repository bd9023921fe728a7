import CacheEngine
import Cluster
import TestSupport
import Testing

@testable import CacheAPI

/// Partitions with entries at hashes, and a walk over them.
private struct Partitions {
    var hashes: [[UInt32]]
    var random: SeededRandom

    init(seed: UInt64, entries: Int, partitions: Int = PartitionID.count) {
        random = SeededRandom(seed: seed)
        hashes = Array(repeating: [], count: PartitionID.count)
        for _ in 0..<entries {
            hashes[Int.random(in: 0..<partitions, using: &random)].append(UInt32.random(in: 0 ... .max, using: &random))
        }
        for partition in hashes.indices { hashes[partition] = Set(hashes[partition]).sorted() }
    }

    var all: [String] { hashes.enumerated().flatMap { partition, hashes in hashes.map { "\(partition) \($0)" } } }

    /// Simulates a partition's answer. Each key is named after its position.
    func answer(_ cursor: ScanCursor, entriesMax: Int) -> WalkAnswer {
        let left = hashes[cursor.partition].filter { $0 >= cursor.hash }
        let shown = left.prefix(entriesMax)
        return WalkAnswer(
            rows: shown.map { WalkRow(key: Array("\(cursor.partition) \($0)".utf8), hash: $0, isDecided: true) },
            count: shown.count, next: left.count > shown.count ? left[shown.count] : nil)
    }
}

@Suite struct WalkPlanTests {
    private static func names(_ rows: [WalkRow]) -> [String] { rows.map { String(decoding: $0.key, as: UTF8.self) } }

    @Test(arguments: [0, 5, 900, 20_000], [false, true])
    func everyEntryIsShownOnce(entries: Int, isOrdered: Bool) {
        let partitions = Partitions(seed: UInt64(entries), entries: entries)
        for estimate in [0, entries, 1_000_000] {
            var plan = WalkPlan(isOrdered: isOrdered, entries: estimate)
            var (found, steps): ([String], Int) = ([], 0)
            while plan.position != nil {
                let answers = plan.step(wanted: 500).map { partitions.answer($0, entriesMax: 500) }
                let used = plan.consumeAnswers(answers, wanted: 500)
                #expect(used > 0)
                found += Self.names(answers.prefix(used).flatMap(\.rows))
                steps += 1
            }
            #expect(isOrdered ? found == partitions.all : found.sorted() == partitions.all.sorted())
            #expect(steps <= 8 + entries / 100, "\(steps) steps for \(entries) entries")
        }
    }

    /// As SCAN does it, and a listing that may have so many rows.
    @Test(arguments: [1, 10, 300]) func anOrderedWalkGoesOnFromAnyPosition(wanted: Int) throws {
        let partitions = Partitions(seed: 9, entries: 3_000, partitions: 40)
        var (position, found): (ScanCursor?, [String]) = (.start, [])
        while let from = position {
            var plan = WalkPlan(from: from, isOrdered: true, entries: 3_000)
            let answers = plan.step(wanted: wanted).map { partitions.answer($0, entriesMax: wanted) }
            found += Self.names(answers.prefix(plan.consumeAnswers(answers, wanted: wanted)).flatMap(\.rows))
            position = plan.position
        }
        #expect(found == partitions.all)
    }

    /// Long keys fill an answer: with all partitions asked each time, 2,000 of them cost a million answers.
    @Test func partitionsThatNeverEndInOneStepAreNotAskedForNothing() {
        let partitions = Partitions(seed: 4, entries: 2_000)
        var plan = WalkPlan(isOrdered: true, entries: 2_000)
        var (found, asked): ([String], Int) = ([], 0)
        while plan.position != nil {
            let answers = plan.step(wanted: 4_096).map { partitions.answer($0, entriesMax: 1) }
            asked += answers.count
            found += Self.names(answers.prefix(plan.consumeAnswers(answers, wanted: 4_096)).flatMap(\.rows))
        }
        #expect(found == partitions.all)
        #expect(asked < PartitionID.count + 3 * 2_000)
    }

    @Test func emptyPartitionsAreAskedTogether() {
        var plan = WalkPlan(isOrdered: true, entries: 0)
        #expect(plan.step(wanted: 10).count == PartitionID.count)
        var full = WalkPlan(isOrdered: true, entries: 10_000_000)
        #expect(full.step(wanted: 10).count == 1)
    }

    @Test func rowsOfOneHashStayTogether() {
        func answer() -> WalkAnswer {
            WalkAnswer(rows: [1, 1, 2, 2, 2, 3].map { WalkRow(key: [], hash: $0, isDecided: true) }, count: 6)
        }
        for (rowsMax, rows, next) in [(0, 0, 1), (1, 2, 2), (2, 2, 2), (3, 5, 3), (5, 5, 3), (6, 6, nil)] {
            var cut = answer()
            cut.cut(rowsMax: rowsMax)
            #expect(cut.rows.count == rows && cut.next == next.map { UInt32($0) })
        }
    }
}
