import CacheEngine
import Cluster
import Reactor
import Testing

@Suite struct CacheTableWalkingTests {
    private static let partition = TableHarness.partition(of: bytes("{here}"))

    /// Its tables have one partition; their secrets differ.
    private static func table(seed: UInt64) throws -> TableHarness {
        try TableHarness(
            loop: Int(partition.rawValue), loopCount: PartitionID.count, secretSeed: seed)
    }

    /// A walk that is begun at one node goes on at another that has the same entries.
    @Test(arguments: [1, 7, 300]) func replicatedTablesHaveOneOrder(entriesMax: Int) throws {
        var one = try Self.table(seed: 1)
        var other = try Self.table(seed: 2)
        let keys = (0..<500).map { "{here}\($0)" }
        for key in keys { try one.put(bytes(key), bytes("1")) }
        for key in keys.reversed() { try other.put(bytes(key), bytes("2")) }
        var (next, found, steps): (UInt32?, [String], Int) = (0, [], 0)
        while let from = next {
            let limits = ScanLimits(entries: entriesMax, visits: 100_000)
            func note(_ entry: borrowing CacheEntry, _ hash: UInt32) -> Bool {
                #expect(hash >= from)
                found.append(String(decoding: [UInt8](span: entry.key), as: UTF8.self))
                return true
            }
            next =
                steps % 2 == 0
                ? one.table.walk(Self.partition, from: from, limits: limits, now: one.now, tags: one.tags, note)
                : other.table.walk(Self.partition, from: from, limits: limits, now: other.now, tags: other.tags, note)
            steps += 1
        }
        #expect(found.sorted() == keys.sorted() && steps >= 500 / entriesMax)
    }

    @Test func aStepEndsWhenItsCallerHasEnough() throws {
        var harness = try Self.table(seed: 1)
        for number in 0..<50 { try harness.put(bytes("{here}\(number)"), bytes("v")) }
        var (next, count, steps): (UInt32?, Int, Int) = (0, 0, 0)
        while let from = next {
            var room = 10
            next = harness.table.walk(
                Self.partition, from: from, limits: ScanLimits(entries: 1_000, visits: 100_000), now: harness.now,
                tags: harness.tags
            ) { _, _ in
                count += 1
                room -= 1
                return room > 0
            }
            steps += 1
        }
        #expect(count == 50 && steps == 5)
    }
}
