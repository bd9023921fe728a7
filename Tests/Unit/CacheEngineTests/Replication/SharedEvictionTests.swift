import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

/// All primaries share the eviction (cache rule: eviction).
struct SharedEvictionTests {
    private let a = NodeID("a")!
    private let b = NodeID("b")!
    private let value = [UInt8](repeating: 1, count: 500)

    @Test func eachFollowerGetsARoundEveryTenMillisecondsAndATurnHasOne() {
        var relief = FollowerRelief()
        var rounds: [NodeID: [UInt64]] = [:]
        for now in 100..<125 as Range<UInt64> {
            for node in [a, b] {
                _ = relief.recordPressure(101, of: node)
                if let due = relief.takeDueFollower(now: MonotonicTime(milliseconds: now)) {
                    rounds[due, default: []].append(now)
                }
            }
        }
        #expect(rounds == [a: [100, 110, 120], b: [101, 111, 121]])
        #expect(relief.nextDeadline == 130)
        for node in [a, b] { _ = relief.recordPressure(100, of: node) }
        #expect(relief.nextDeadline == .never)
    }

    @Test func roundsEvictOnlyFollowedPartitions() throws {
        var harness = try TableHarness()
        for number in 0..<2_000 { try harness.put(bytes("key:\(number)"), value) }
        let others = Set(harness.keys().filter { TableHarness.partition(of: $0).rawValue >= 512 })
        let followed = (0..<512).map { PartitionID(rawValue: $0) }
        let rounds = (0..<1_000).map { _ in harness.table.evictShare(of: followed, now: harness.now) }
        let left = Set(harness.keys())
        #expect(rounds[0] == (2_000 - others.count) / 100 && rounds[999] == nil)
        #expect(left == others)
    }

    /// Of 1,024 partitions it serves 200, follows 200 and does not hold the others.
    @Test func aNodeThatIsEmptierThanItsCopiesOverdrawsByThreePercent() throws {
        var harness = try TableHarness()
        for number in 0..<40_000 {
            let key = bytes("key:\(number)")
            let partition = TableHarness.partition(of: key).rawValue
            if partition < 400, partition >= 200 || number < 30_000 { try harness.put(key, value) }
        }
        for index in 200..<1_024 { harness.table.setPrimaryEpoch(at: index, isPrimary: false, leavesTombstones: false) }
        harness.table.roles.noteFollowed(200)
        let (account, entries) = (harness.account, harness.table.entries)

        account.budget = account.used * 100 / 102
        while harness.table.maintain(now: harness.now) {}
        let kept = harness.table.entries
        #expect(kept == entries && account.acknowledgedPressure > 100)

        account.budget = account.used * 100 / 110
        while harness.table.maintain(now: harness.now) {}
        #expect(account.used > account.budget && account.used <= account.limits.deferralMax)
    }

    @Test(arguments: [(85, 0, true), (86, 0, false), (75, 11, false)])
    func aFollowerThatEvictionCannotHelpAsksForNone(kept: Int, bodies: Int, isHelped: Bool) {
        let unit = 1 << 20
        let account = MemoryAccount(budget: 100 * unit, shards: 1)
        account.charge((102 - bodies) * unit)
        account.adjustNeverEvicted(kept * unit, entries: 0, unlogged: 0)
        #expect(account.reserve(bodies * unit) && account.pressure == 102)
        #expect(account.acknowledgedPressure == (isHelped ? 102 : 100))
        #expect(account.mayDeferEviction(extra: 0) == isHelped)
    }
}
