import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct TableChargesTests {
    private let account = MemoryAccount(budget: 1 << 30, shards: 1)

    @Test func theAccountHasWhatWasChargedAndGetsAllOfItBack() {
        var charges = TableCharges(account, fixedBytes: 100)
        charges.noteGrowth(indexes: 10, digests: 20, tombstones: 30)
        charges.noteTreeGrowth(5_000)
        for count in [3, 2] { charges.notePages(count: count) }
        for bytes in [80, 40] { charges.noteGhosts(bytes: bytes) }
        var queues = EvictionQueues()
        queues.neverEvicted.bytes = 900
        charges.noteNeverEvicted(in: queues)
        #expect(account.used == 5_200 + 2 * CacheArena.pageCost && account.used == charges.use.total)
        #expect(account.neverEvicted == 900 && charges.evictableBytes == account.used - 900)

        charges.refund()
        #expect(account.used == 0 && account.neverEvicted == 0)
    }

    @Test func onlyMuchFreedMemoryOfTreesIsReportedAndOnlyOnce() {
        var charges = TableCharges(account, fixedBytes: 0)
        charges.noteTreeGrowth(40 << 20)
        let areReported = [-31 << 20, -1 << 20, 0].map { growth in
            charges.noteTreeGrowth(growth)
            charges.maybeReportFreedTrees()
            return account.takeTreesFreed()
        }
        #expect(areReported == [false, true, false])
    }
}
