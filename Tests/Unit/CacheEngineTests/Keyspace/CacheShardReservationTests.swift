import CacheEngine
import TestSupport
import Testing

@Suite struct CacheShardReservationTests {
    /// Each of them releases within its call, which would run the next.
    @Test(.optimisedOnly) func aHundredThousandWhoWaitForAPartitionCostNoStackAndComeInTheirOrder() throws {
        let cache = try TestCache(loops: 1)
        let order = Monitor<[Int]>([])
        cache.on("key") { shard in
            let partition = shard.partition(of: "key".utf8.span)
            let ticket = Monitor<PartitionReservations.Ticket?>(nil)
            shard.reserve([partition]) { _, granted in ticket.withLock { $0 = granted } }
            for number in 0..<100_000 {
                shard.whenFree([partition]) { _ in order.withLock { $0.append(number) } }
            }
            if let ticket = ticket.now { shard.release(ticket) }
        }
        #expect(order.now == Array(0..<100_000))
    }
}
