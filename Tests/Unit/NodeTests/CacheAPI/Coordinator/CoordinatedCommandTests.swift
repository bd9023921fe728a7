import CacheEngine
import Replication
import TestSupport
import Testing

/// Commands at nodes that are not the primary of their keys.
@Suite(.serialized, .optimisedOnly) struct CoordinatedCommandTests {
    private static let cluster = CoordinatedNodes(count: 3, loops: 2)
    private var cluster: CoordinatedNodes { Self.cluster }

    private func clients() throws -> [RESPLineClient] { try cluster.nodes.map { try RESPLineClient($0, database: 16) } }

    private func upstash(_ node: Int, _ target: String = "/", _ body: String) throws -> String {
        let client = try cluster.nodes[node].client()
        try client.send(request("POST", "/db/16" + target, body: body))
        return try client.answer().text
    }

    @Test func keySetAtOneNodeIsReadAtEachOther() throws {
        let clients = try clients()
        for primary in 0..<3 {
            for size in [0, 1, 100, 20_000, 100_000] {
                let key = cluster.key(of: primary, "set-\(size)")
                let value = String(repeating: "x", count: size)
                #expect(try clients[(primary + 1) % 3].ask("SET", key, value) == "+OK")
                for (node, client) in clients.enumerated() {
                    #expect(try client.ask("GET", key) == "$\(size)")
                    #expect(try client.line() == value)
                    #expect(try upstash(node, "/", "[\"GET\",\"\(key)\"]") == "{\"result\":\"\(value)\"}")
                }
            }
        }
    }

    /// These nodes copy nothing, so that a copy is told from the primary by what it lacks.
    @Test func readsAreOfTheNodesOwnCopyAfterREADONLY() throws {
        let key = cluster.key(of: 1, "readonly")
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try client.ask("SET", key, "v") == "+OK")
        #expect(try client.ask("STRLEN", key) == ":1")
        #expect(try client.ask("READONLY") == "+OK")
        #expect(try client.ask("STRLEN", key) == ":0")
        #expect(try client.ask("INCR", cluster.key(of: 1, "readonly-count")) == ":1")
        #expect(try client.ask("READWRITE") == "+OK")
        #expect(try client.ask("STRLEN", key) == ":1")
        #expect(try client.ask("READONLY") == "+OK")
        #expect(try client.ask("RESET") == "+RESET" && client.ask("SELECT", "16") == "+OK")
        #expect(try client.ask("STRLEN", key) == ":1")
    }

    @Test func pipelinedRepliesComeInTheOrderOfTheirCommands() throws {
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        var random = SeededRandom(seed: 11)
        var counts: [String: Int] = [:]
        var expected: [String] = []
        for _ in 0..<2_000 {
            let key = "pipe-\(Int.random(in: 0..<50, using: &random))"
            switch Int.random(in: 0..<4, using: &random) {
            case 0, 1:
                try client.send(["INCR", key])
                counts[key, default: 0] += 1
                expected.append(":\(counts[key]!)")
            case 2:
                try client.send(["STRLEN", key])
                expected.append(":\(counts[key].map { "\($0)".count } ?? 0)")
            default:
                try client.send(["EXISTS", key])
                expected.append(":\(counts[key] == nil ? 0 : 1)")
            }
        }
        #expect(try client.lines(expected.count) == expected)
    }

    @Test func nodesCountTogether() throws {
        let clients = try clients()
        let keys = (0..<3).map { cluster.key(of: $0, "together") }
        for _ in 0..<100 {
            for client in clients { for key in keys { try client.send(["INCR", key]) } }
        }
        for client in clients { _ = try client.lines(300) }
        for key in keys { #expect(try clients[0].ask("INCR", key) == ":301") }
    }

    @Test func commandsOverSeveralPartitionsAreDoneInPartsOrNotAtAll() throws {
        let clients = try clients()
        let keys = (0..<12).map { "many-\($0)" }
        #expect(try clients[0].ask(["MSET"] + keys.flatMap { [$0, "v\($0)"] }) == "+OK")
        #expect(try clients[1].ask(["MGET"] + keys + ["many-none"]) == "*13")
        for key in keys {
            #expect(try clients[1].line() == "$\(key.utf8.count + 1)")
            #expect(try clients[1].line() == "v\(key)")
        }
        #expect(try clients[1].line() == "$-1")
        #expect(try clients[2].ask(["EXISTS", keys[0]] + keys) == ":13")
        #expect(try clients[2].ask(["TOUCH"] + keys) == ":12")
        #expect(try clients[2].ask(["DEL"] + keys.prefix(5)) == ":5")
        #expect(try clients[0].ask(["UNLINK"] + keys) == ":7")
        #expect(try clients[0].ask("MSET", keys[0], "1", keys[1]).hasPrefix("-ERR wrong number of arguments"))
        #expect(try clients[0].ask("GET", keys[0]) == "$-1")
        for words in [
            ["RPOPLPUSH", keys[0], keys[1]], ["MSETNX", keys[0], "1", keys[1], "2"],
            ["BITOP", "AND", keys[0], keys[1], keys[2]],
        ] {
            #expect(try clients[0].ask(words).hasPrefix("-CROSSSLOT Keys in request don't hash to the same slot: "))
        }
        #expect(try clients[0].ask("MSETNX", "{m}1", "1", "{m}2", "2") == ":1")
        #expect(try clients[1].ask("RENAME", "{m}1", "{m}3") == "+OK")
        #expect(try clients[2].ask("EXISTS", "{m}1", "{m}2", "{m}3") == ":2")
    }

    @Test func transactionsRunAtThePrimaryOfTheirKeys() throws {
        let clients = try clients()
        for primary in 0..<3 {
            let tag = "{\(cluster.key(of: primary, "tx"))}"
            for client in clients {
                #expect(try client.ask("MULTI") == "+OK")
                for words in [["INCR", "\(tag)a"], ["PING"], ["SET", "\(tag)b", "x"], ["INCR", "\(tag)b"]] {
                    #expect(try client.ask(words) == "+QUEUED")
                }
                #expect(try client.ask("EXEC") == "*4")
                #expect(try client.line().hasPrefix(":"))
                #expect(try client.line() == "+PONG")
                #expect(try client.line() == "+OK")
                #expect(try client.line().hasPrefix("-ERR value is not an integer"))
            }
            #expect(try clients[0].ask("INCR", "\(tag)a") == ":4")
        }
        _ = try clients[0].ask("MULTI")
        _ = try clients[0].ask("PING")
        #expect(try clients[0].ask("EXEC") == "*1")
        #expect(try clients[0].line() == "+PONG")
    }

    private func exec(_ client: RESPLineClient, _ commands: [[String]], lines: Int) throws -> [String] {
        #expect(try client.ask("MULTI") == "+OK")
        for words in commands { #expect(try client.ask(words) == "+QUEUED") }
        try client.send(["EXEC"])
        return try client.lines(lines)
    }

    @Test func transactionsOverSeveralPartitionsAnswerInOrder() throws {
        let clients = try clients()
        for client in clients {
            #expect(try client.ask("FLUSHDB") == "+OK")
            let writes = [
                ["SET", "a", "1"], ["PING"], ["SET", "b", "1"], ["MSET", "a", "6", "c", "x"], ["DEL", "b", "d"],
            ]
            #expect(try exec(client, writes, lines: 6) == ["*5", "+OK", "+PONG", "+OK", "+OK", ":1"])
            let reads = [["MGET", "c", "a", "b"], ["LLEN", "c"], ["DBSIZE"], ["EXISTS", "a", "b"]]
            #expect(
                try exec(client, reads, lines: 10) == [
                    "*4", "*3", "$1", "x", "$1", "6", "$-1",
                    "-WRONGTYPE Operation against a key holding the wrong kind of value", ":2", ":1",
                ])
        }
        let names = (0..<200).map { "bulk-\($0)" }
        let replies = try exec(clients[1], names.map { ["SETEX", $0, "60", "v"] }, lines: 201)
        #expect(replies == ["*200"] + names.map { _ in "+OK" })
        #expect(try clients[2].ask(["EXISTS"] + names) == ":200")
    }

    @Test func aTransactionWithHundredsOfScansRunsEachCommandOnce() throws {
        let client = try clients()[0]
        let names = (0..<250).map { "{scanned}\($0)" }
        let commands =
            names.map { ["APPEND", $0, "a"] } + [["DEL", "scanned"]]
            + names.flatMap { [["APPEND", $0, "a"], ["BITCOUNT", $0]] }
        let expected = ["*751"] + names.map { _ in ":1" } + [":0"] + names.flatMap { _ in [":2", ":6"] }
        #expect(try exec(client, commands, lines: 752) == expected)
    }

    /// A command that cannot run atomically with the rest is refused before more commands are queued.
    @Test func keysThatNoTransactionCanHaveTogetherAreRefusedWhenTheyAreQueued() throws {
        let client = try clients()[0]
        for (watched, words) in [
            ([], ["RENAME", "q-1", "q-2"]), (["WATCH", "q-1"], ["SET", "q-2", "x"]), (["WATCH", "q-1"], ["DBSIZE"]),
        ] {
            if !watched.isEmpty { #expect(try client.ask(watched) == "+OK") }
            #expect(try client.ask("MULTI") == "+OK")
            #expect(try client.ask("SET", "q-1", "x") == "+QUEUED")
            #expect(try client.ask(words).hasPrefix("-CROSSSLOT"))
            #expect(try client.ask("EXEC").hasPrefix("-EXECABORT"))
        }
        #expect(try client.ask("EXISTS", "q-1", "q-2") == ":0")
        #expect(try client.ask("WATCH", "q-1") == "+OK")
        #expect(try client.ask("WATCH", "q-2").hasPrefix("-CROSSSLOT"))
    }

    /// A client sends all of a transaction again if it hears CLUSTERDOWN, which must not be said when a part was done.
    @Test func aTransactionSkipsThePartsAfterARefusedOne() throws {
        let client = try clients()[0]
        let (result, lock) = (cluster.key(of: 0, "result"), cluster.key(of: 1, "lock"))
        #expect(try client.ask("SET", lock, "mine") == "+OK")
        let release = [["SET", result, "1"], ["DEL", lock]]
        cluster.board.state.withLock { $0.ends = [.refused(.notEnoughCopies)] }
        #expect(try exec(client, release, lines: 1)[0].hasPrefix("-NOREPLICAS"))
        #expect(try client.ask("EXISTS", lock) == ":1")

        cluster.board.state.withLock { $0.ends = [.held(copies: 2), .refused(.notEnoughCopies)] }
        let replies = try exec(client, release + [["SET", "behind", "1"]], lines: 4)
        #expect(replies.prefix(2) == ["*3", "+OK"] && replies[2].hasPrefix("-NOREPLICAS"))
        #expect(replies[3].hasPrefix("-ERR skipped because an earlier command failed"))
        #expect(try client.ask("EXISTS", "behind") == ":0")
    }

    @Test func aTransactionPublishesOnlyIfItsWritesAreApplied() throws {
        let clients = try clients()
        let subscriber = try RESPLineClient(cluster.nodes[0], database: 16)
        try subscriber.send(["SUBSCRIBE", "tx-news"])
        #expect(try subscriber.lines(6).last == ":1")
        for primary in 0..<3 {
            let key = cluster.key(of: primary, "tx-publish")
            #expect(try clients[0].ask("MULTI") == "+OK")
            for words in [["PUBLISH", "tx-news", "1"], ["INCR", key], ["PUBLISH", "tx-news", "2"], ["PING"]] {
                #expect(try clients[0].ask(words) == "+QUEUED")
            }
            #expect(try clients[0].ask("EXEC") == "*4")
            #expect(try clients[0].lines(4) == [":1", ":1", ":1", "+PONG"])
            for message in ["1", "2"] { #expect(try subscriber.lines(7).last == message) }
        }
        // Nothing is published by one that is not done.
        let key = cluster.key(of: 1, "tx-watched")
        #expect(try clients[0].ask("WATCH", key) == "+OK")
        #expect(try clients[1].ask("SET", key, "1") == "+OK")
        for words in [["MULTI"], ["PUBLISH", "tx-news", "lost"], ["SET", key, "2"]] { _ = try clients[0].ask(words) }
        #expect(try clients[0].ask("EXEC") == "*-1")
        #expect(try clients[0].ask("PUBLISH", "tx-news", "next") == ":1")
        #expect(try subscriber.lines(7).last == "next")
    }

    @Test func watchedKeysAreThoseOfThePrimary() throws {
        let clients = try clients()
        let key = cluster.key(of: 2, "watch")
        for isChanged in [true, false] {
            #expect(try clients[0].ask("WATCH", key) == "+OK")
            if isChanged { _ = try clients[1].ask("SET", key, "1") }
            _ = try clients[0].ask("MULTI")
            _ = try clients[0].ask("SET", key, "2")
            #expect(try clients[0].ask("EXEC") == (isChanged ? "*-1" : "*1"))
        }
        #expect(try clients[0].line() == "+OK")
        #expect(try clients[0].ask("WATCH", "w-1", "w-2").hasPrefix("-CROSSSLOT"))
    }

    /// A long value that is named often asks for any amount of memory. What was done stands.
    @Test func repliesHaveNoMoreBytesThanGoFromNodeToNode() throws {
        let client = try clients()[0]
        let tag = cluster.key(of: 1, "long")
        let (key, count) = ("{\(tag)}", "{\(tag)}-count")
        #expect(try client.ask("SET", key, String(repeating: "x", count: 1 << 20)) == "+OK")
        let all = ["MGET"] + Array(repeating: key, count: 100_000)
        #expect(try client.ask(all).hasPrefix("-ERR"))
        for words in [["MULTI"], ["INCR", count], all, ["INCR", count]] { _ = try client.ask(words) }
        #expect(try client.ask("EXEC") == "*3")
        #expect(try client.line() == ":1")
        #expect(try client.line().hasPrefix("-ERR"))
        #expect(try client.line() == ":2")
    }

    /// As clients send it whose function decides to change nothing.
    @Test(arguments: 0..<3) func transactionThatOnlyWatchesIsOne(primary: Int) throws {
        let client = try clients()[0]
        let key = cluster.key(of: primary, "watch-only")
        for (commands, replies) in [([], ["*0"]), (["PING"], ["*1", "+PONG"])] {
            #expect(try client.ask("WATCH", key) == "+OK")
            #expect(try client.ask("MULTI") == "+OK")
            for command in commands { #expect(try client.ask(command) == "+QUEUED") }
            #expect(try client.ask("EXEC") == replies[0])
            for reply in replies.dropFirst() { #expect(try client.line() == reply) }
        }
    }

    @Test func upstashAsksThePrimaries() throws {
        let keys = (0..<3).map { cluster.key(of: $0, "up") }
        for (node, key) in keys.enumerated() {
            #expect(try upstash(node, "/", "[\"SET\",\"\(key)\",\"v\"]") == "{\"result\":\"OK\"}")
        }
        for node in 0..<3 {
            let list = keys.map { "\"\($0)\"" }.joined(separator: ",")
            #expect(try upstash(node, "/", "[\"MGET\",\(list)]") == "{\"result\":[\"v\",\"v\",\"v\"]}")
            let gets = keys.map { "[\"GET\",\"\($0)\"]" }.joined(separator: ",")
            #expect(
                try upstash(node, "/pipeline", "[\(gets)]")
                    == "[{\"result\":\"v\"},{\"result\":\"v\"},{\"result\":\"v\"}]")
            #expect(
                try upstash(node, "/multi-exec", "[\(gets)]")
                    == "[{\"result\":\"v\"},{\"result\":\"v\"},{\"result\":\"v\"}]")
            #expect(
                try upstash(node, "/multi-exec", "[[\"INCR\",\"{\(keys[0])}n\"],[\"INCR\",\"{\(keys[0])}n\"]]")
                    == "[{\"result\":\(node * 2 + 1)},{\"result\":\(node * 2 + 2)}]")
        }
    }

    @Test func commandsForALostPrimaryRunOnceOnTheNext() throws {
        let key = cluster.key(of: 1, "lost")
        let partition = cluster.partition(of: key)
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        cluster.setPrimary(nil, of: partition)
        try client.send(["INCR", key])
        try client.send(["INCR", key])
        try client.send(["GET", key])
        cluster.setPrimary(2, of: partition)
        #expect(try client.lines(4) == [":1", ":2", "$1", "2"])
        cluster.setPrimary(0, of: partition)
        #expect(try client.ask("INCR", key) == ":1", "the new primary of the test has nothing")
        cluster.setPrimary(1, of: partition)
    }

    @Test func retriedWriteIsAnsweredAndNotRepeated() throws {
        let key = cluster.key(of: 1, "retry")
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try client.ask("INCR", key) == ":1")
        // The primary epoch is lost after the write was done, and comes back: the same id is sent again.
        cluster.board.state.withLock { $0.ends = [.refused(.primaryEpochLost), .refused(.primaryEpochLost)] }
        #expect(try client.ask("INCR", key) == ":2")
        #expect(try client.ask("INCR", key) == ":3")
        let local = try RESPLineClient(cluster.nodes[1], database: 16)
        cluster.board.state.withLock { $0.ends = [.refused(.primaryEpochLost)] }
        #expect(try local.ask("INCR", key) == ":4")
        #expect(try local.ask("GETSET", key, String(repeating: "y", count: 5_000)) == "$1")
        #expect(try local.line() == "4")
        cluster.board.state.withLock { $0.ends = [.refused(.primaryEpochLost)] }
        #expect(try local.ask("GETSET", key, "z").hasPrefix("-ERR the request was retried"))
        #expect(try local.ask("GET", key) == "$1")
        #expect(try local.line() == "z")
    }
}
