import TestSupport
import Testing

@testable import MetricsEngine

struct HyperLogLogTests {
    @Test(arguments: [0, 1, 10, 1_000, 20_000, 40_000, 80_000, 500_000])
    func estimateIsWithinThreePercentOfTheNumber(_ number: Int) {
        var random = SeededRandom(seed: UInt64(number) + 1)
        var sketch = HyperLogLog()
        for _ in 0..<number { sketch.insert(hash: random.next()) }
        // Almost four standard errors.
        #expect(abs(sketch.estimate - Double(number)) <= 0.03 * Double(number))
    }

    @Test func aValueSeenTwiceOrOnTwoNodesCountsOnce() {
        var random = SeededRandom(seed: 1)
        let hashes = (0..<5_000).map { _ in random.next() }
        var (left, right, all) = (HyperLogLog(), HyperLogLog(), HyperLogLog())
        for hash in hashes.prefix(3_000) + hashes.prefix(10) { left.insert(hash: hash) }
        for hash in hashes.suffix(3_000) { right.insert(hash: hash) }
        for hash in hashes { all.insert(hash: hash) }
        left.formUnion(right)
        #expect(left == all)
    }

    @Test func usersCountForFiveMinutes() {
        var users = ActiveUsers()
        users.insert(hash: 1 << 60, minute: 100)
        users.insert(hash: 2 << 60, minute: 103)
        #expect(users.users(upTo: 104).estimate.rounded() == 2)
        #expect(users.users(upTo: 105).estimate.rounded() == 1)
        #expect(users.users(upTo: 108).estimate.rounded() == 0)
        users.insert(hash: 3 << 60, minute: 1_000)
        #expect(users.users(upTo: 1_000).estimate.rounded() == 1)
    }
}
