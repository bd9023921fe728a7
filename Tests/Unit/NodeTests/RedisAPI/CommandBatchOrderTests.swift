import CacheAPI
import CacheEngine
import Host
import Reactor
import TestSupport
import Testing

@testable import Node

/// Pipelined commands whose keys other loops own.
struct CommandBatchOrderTests {
    private let node = TestNode.ofFourLoops

    /// Two keys of one loop, in partitions of their own.
    private func keys(of loop: Int) -> (String, String) {
        let cache = node.context.cache
        let all = (0...).lazy.map { "batch-order-\(loop)-\($0)" }.filter { cache.loopIndex(of: $0.utf8.span) == loop }
        let first = all.first { _ in true }!
        let partition = cache.shards[loop].partition(of: first.utf8.span)
        return (first, all.first { cache.shards[loop].partition(of: $0.utf8.span) != partition }!)
    }

    /// The former have to wait there, since others change several keys at once.
    @Test(arguments: 0..<4) func laterCommandsForALoopDoNotOvertakeThoseThatWaitThere(loop: Int) throws {
        let (first, second) = keys(of: loop)
        let shard = node.context.cache.shards[loop]
        let partition = shard.partition(of: first.utf8.span)
        for _ in 0..<4 {
            let client = try RESPLineClient(node, database: 16)
            let ticket = Monitor<PartitionReservations.Ticket?>(nil)
            shard.loop.wait {
                shard.assumeIsolated { shard in
                    shard.reserve([partition]) { _, granted in ticket.withLock { $0 = granted } }
                }
            }
            // Other tests share the node, and may hold the partition for a moment.
            #expect(ticket.wait { $0 != nil })
            let granted = try #require(ticket.now)
            try client.socket.send("SET \(first) 1\r\nSET \(second) 1\r\n")
            for loop in node.context.loopSet.loops + node.context.loopSet.loops { loop.wait {} }
            try client.socket.send("SET \(second) 2\r\n")
            for loop in node.context.loopSet.loops + node.context.loopSet.loops { loop.wait {} }
            shard.loop.wait { shard.assumeIsolated { $0.release(granted) } }
            #expect(try client.lines(3) == ["+OK", "+OK", "+OK"])
            #expect(try client.ask("GET", second) == "$1")
            #expect(try client.line() == "2")
        }
    }

    /// It may be asked for wherever the keys are.
    @Test(arguments: 0..<4) func transactionMayAskAboutItsConnection(loop: Int) throws {
        let client = try RESPLineClient(node, database: 16)
        for words in [["CLIENT", "SETNAME", "me"], ["MULTI"], ["SET", keys(of: loop).0, "1"], ["CLIENT", "GETNAME"]] {
            _ = try client.ask(words)
        }
        #expect(try client.ask("EXEC") == "*2")
        #expect(try client.lines(3) == ["+OK", "$2", "me"])
    }
}
