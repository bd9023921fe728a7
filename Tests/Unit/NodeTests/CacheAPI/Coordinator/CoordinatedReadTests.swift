import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication
import TestSupport
import Testing

@testable import Node
@testable import RedisAPI

/// Reads that go to their primaries.
@Suite(.serialized, .optimisedOnly) struct CoordinatedReadTests {
    private static let cluster = CoordinatedNodes(count: 3, loops: 2)
    private var cluster: CoordinatedNodes { Self.cluster }

    /// The value of a key in a reply of two lines; nil: there is none.
    private func value(_ client: RESPLineClient) throws -> String? {
        let head = try client.line()
        guard head != "$-1" else { return nil }
        #expect(head.hasPrefix("$"), "\(head)")
        return try client.line()
    }

    /// Gives what was sent the time that others take to go to and fro: without it a test shows less, and does not fail.
    private func letArrive(in cluster: CoordinatedNodes? = nil) throws {
        for node in (cluster ?? self.cluster).nodes {
            let client = try RESPLineClient(node, database: 16)
            for _ in 0..<50 { _ = try client.ask("PING") }
        }
    }

    /// A client that never waits for all its replies, as those which share a connection.
    @Test func readsShowWhatTheirClientWroteBeforeAndNothingLater() throws {
        var random = SeededRandom(seed: 5)
        for node in 0..<3 {
            let client = try RESPLineClient(cluster.nodes[node], database: 16)
            var values: [String: String] = [:]
            var expected: [(key: String, value: String?)] = []
            for number in 0..<6_000 {
                let key = "order-\(node)-\(Int.random(in: 0..<40, using: &random))"
                if Int.random(in: 0..<10, using: &random) < 8 {
                    try client.send(["GET", key])
                    expected.append((key, values[key]))
                } else {
                    let value = "\(number)" + String(repeating: "x", count: Int.random(in: 0..<300, using: &random))
                    try client.send(["GETSET", key, value])
                    expected.append((key, values[key]))
                    values[key] = value
                }
                while expected.count > Int.random(in: 1...60, using: &random) {
                    let next = expected.removeFirst()
                    let value = try value(client)
                    #expect(value == next.value, "\(next.key) at \(node)")
                }
            }
            for next in expected { #expect(try value(client) == next.value) }
        }
    }

    /// Some are here and some are not, and none of them is copied before its turn.
    @Test func longValuesOfSeveralNodesComeInTheirOrder() throws {
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        let keys = (0..<12).map { "long-\($0)" }
        let values = keys.map { key in String(repeating: "\(key).", count: 12_000) }
        for (key, value) in zip(keys, values) { #expect(try client.ask("SET", key, value) == "+OK") }
        for _ in 0..<3 {
            for key in keys { try client.send(["GET", key]) }
            for value in values { #expect(try self.value(client) == value) }
        }
    }

    @Test func aReadThatHasToWaitAtThePrimaryHoldsUpNoOther() throws {
        let (held, free) = (cluster.key(of: 1, "held"), cluster.key(of: 1, "free"))
        let (client, other) = (
            try RESPLineClient(cluster.nodes[0], database: 16), try RESPLineClient(cluster.nodes[0], database: 16)
        )
        for key in [held, free] { #expect(try client.ask("SET", key, key) == "+OK") }
        try cluster.holding(held, at: 1) {
            for key in [held, free, held] { try client.send(["GET", key]) }
            try letArrive()
            try other.send(["GET", free])
            #expect(try value(other) == free)
        }
        #expect(try (0..<3).map { _ in try value(client) } == [held, free, held])
    }

    @Test func readsGoToTheNextPrimary() throws {
        let cluster = CoordinatedNodes(count: 3, loops: 2)
        let key = cluster.key(of: 2, "next")
        let (partition, client) = (cluster.partition(of: key), try RESPLineClient(cluster.nodes[0], database: 16))
        #expect(try client.ask("SET", key, "of 2") == "+OK")
        cluster.setPrimary(1, of: partition)
        #expect(try client.ask("SET", key, "of 1") == "+OK")
        try cluster.holding(key, at: 1) {
            try client.send(["GET", key])
            try letArrive(in: cluster)
            cluster.setPrimary(2, of: partition)
            #expect(try value(client) == "of 2")
        }
        cluster.setPrimary(1, of: partition)
        try cluster.holding(key, at: 1) {
            try client.send(["GET", key])
            try letArrive(in: cluster)
            cluster.cut(0, 1)
            try client.send(["GET", key])
            try letArrive(in: cluster)
            cluster.setPrimary(2, of: partition)
            #expect(try value(client) == "of 2")
            #expect(try value(client) == "of 2")
        }
        #expect(try client.ask("SET", key, "again") == "+OK")
        try client.send(["GET", key])
        #expect(try value(client) == "again")
    }

    /// Asked again it would show the write behind it.
    @Test func answersThatFindNoRoomAreSentAgainAsTheyWere() throws {
        let key = cluster.key(of: 1, "room")
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try client.ask("SET", key, "before") == "+OK")
        for count in 1...4 {
            cluster.board.state.withLock { $0.refusals[[1, 0]] = count }
            try client.socket.send("GET \(key)\r\nSET \(key) after\r\n")
            #expect(try value(client) == "before")
            #expect(try client.line() == "+OK")
            #expect(try client.ask("SET", key, "before") == "+OK")
        }
        // Nor is anything lost that did not leave.
        cluster.board.state.withLock { $0.refusals[[0, 1]] = 3 }
        try client.send(["GET", key])
        #expect(try value(client) == "before")
        cluster.board.state.withLock { $0.refusals = [:] }
    }

    @Test func repliesAreThoseOfTheClientsProtocol() throws {
        let (old, new) = (
            try RESPLineClient(cluster.nodes[0], database: 16), try RESPLineClient(cluster.nodes[0], database: 16)
        )
        var line = try new.ask("HELLO", "3")
        #expect(line.hasPrefix("%"))
        while line != "*0" { line = try new.line() }
        for node in 0..<3 {
            let key = cluster.key(of: node, "protocol")
            #expect(try old.ask("GET", key) == "$-1")
            #expect(try new.ask("GET", key) == "_")
            let long = String(repeating: "long", count: 30_000)
            #expect(try old.ask("SET", key, long) == "+OK")
            for client in [old, new] {
                for _ in 0..<3 { try client.send(["GET", key]) }
                for _ in 0..<3 { #expect(try value(client) == long) }
            }
        }
    }

    @Test func errorsOfOtherNodesAreCountedWhereTheClientIs() throws {
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        func count() throws -> Int {
            try client.send(["INFO", "errorstats"])
            var (line, count) = (try client.line(), 0)
            while !line.isEmpty {
                if line.hasPrefix("errorstat_ERR") { count = Int(line.split(separator: "=").last!)! }
                line = try client.line()
            }
            return count
        }
        #expect(try client.ask("GETRANGE", "any", "a", "b").hasPrefix("-ERR value is not an integer"))
        let before = try count()
        for node in 0..<3 {
            let key = cluster.key(of: node, "errors")
            #expect(try client.ask("GETRANGE", key, "a", "b").hasPrefix("-ERR value is not an integer"))
        }
        #expect(try count() == before + 3)
    }

    @Test func thousandsOfReadsMayWaitAtOnePrimary() throws {
        let key = cluster.key(of: 1, "many")
        let clients = try (0..<4).map { _ in try RESPLineClient(cluster.nodes[0], database: 16) }
        #expect(try clients[0].ask("SET", key, "v") == "+OK")
        let count = 2_048
        try cluster.holding(key, at: 1) {
            for client in clients { try client.socket.send(String(repeating: "GET \(key)\r\n", count: count)) }
            try letArrive()
        }
        for client in clients {
            for _ in 0..<count { #expect(try value(client) == "v") }
        }
    }

    @Test func aClientThatLeavesLeavesNothingBehind() throws {
        let key = cluster.key(of: 1, "gone")
        try cluster.holding(key, at: 1) {
            for _ in 0..<50 {
                let client = try RESPLineClient(cluster.nodes[0], database: 16)
                for _ in 0..<20 { try client.send(["GET", key]) }
            }
            try letArrive()
        }
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try client.ask("GET", key) == "$-1")
        for loop in cluster.nodes[0].context.loopSet.loops {
            let isEmpty = loop.wait { LoopRedis.of(loop).executor.coordinator.forwarder.isEmpty }
            #expect(isEmpty)
        }
    }

    /// Half of what changes several loops is in the tables already.
    @Test func copiesAreNotReadWhileTheirPartitionIsBeingChanged() throws {
        let cluster = CoordinatedNodes(count: 1, loops: 4)
        let (client, cache) = (try RESPLineClient(cluster.nodes[0], database: 16), cluster.nodes[0].context.cache)
        #expect(try client.ask("READONLY") == "+OK")
        for number in 0..<8 {
            let key = "changing-\(number)"
            let stored = DatabaseID.caches[0].key(for: key.utf8.span)
            let words = ArgumentList([Array("SET".utf8), stored, Array("after".utf8)])
            let loop = cluster.nodes[0].context.loopSet.loops[cache.loopIndex(of: cluster.partition(of: key))]
            #expect(try client.ask("SET", key, "before") == "+OK")
            try cluster.holding(key, at: 0) {
                try client.send(["GET", key])
                try letArrive(in: cluster)
                loop.wait {
                    let table = CommandTable.shared
                    let reply = CommandExecutor.reply { () throws(CommandError) in
                        let index = table.index(of: words.arguments[0])!
                        return try table.keyedHandlers[index](cache.shards[loop.index].lendKeyspace(), words.arguments)
                    }
                    if case .ok = reply {} else { Issue.record("\(reply)") }
                }
            }
            #expect(try value(client) == "after")
        }
    }
}
