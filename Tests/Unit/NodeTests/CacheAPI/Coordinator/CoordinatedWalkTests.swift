import Cluster
import Host
import Reactor
import Settings
import TestSupport
import Testing
import Web

@testable import Node

/// Commands and routes about all keys, on three nodes of which each has a third of the partitions.
@Suite(.serialized, .optimisedOnly) struct CoordinatedWalkTests {
    private static let cluster = CoordinatedNodes(count: 3, loops: 2)
    private var cluster: CoordinatedNodes { Self.cluster }

    private func clients() throws -> [RESPLineClient] { try cluster.nodes.map { try RESPLineClient($0, database: 16) } }

    /// Leaves nothing but `keys` in the HTTP cache.
    private func fillOverHTTP(_ keys: [String]) throws {
        #expect(try http(0, "DELETE", "/v1/cache?all=true").status == 200)
        let client = try cluster.nodes[0].client()
        for key in keys {
            try client.send(request("PUT", "/v1/cache/\(key)", body: "v"))
            #expect(try client.answer().status == 201)
        }
    }

    private func listedCount(at node: Int, prefix: String) throws -> Int {
        try http(node, "GET", "/v1/cache?limit=1000&prefix=\(prefix)").body.quoted(behind: "\"key\":\"").count
    }

    /// Leaves nothing but `keys` in database 16.
    private func fill(_ keys: [String]) throws {
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try client.ask("FLUSHDB") == "+OK")
        for chunk in stride(from: 0, to: keys.count, by: 500) {
            let pairs = keys[chunk..<min(chunk + 500, keys.count)].flatMap { [$0, "v"] }
            #expect(try client.ask(["MSET"] + pairs) == "+OK")
        }
    }

    private func strings(_ client: RESPLineClient, _ first: String) throws -> [String] {
        let count = try #require(Int(first.dropFirst()))
        return try (0..<count).map { _ in
            _ = try client.line()
            return try client.line()
        }
    }

    private func scan(_ client: RESPLineClient, _ cursor: String, _ words: String...) throws -> (String, [String]) {
        #expect(try client.ask(["SCAN", cursor] + words) == "*2")
        _ = try client.line()
        let next = try client.line()
        return (next, try strings(client, try client.line()))
    }

    private func http(_ node: Int, _ method: String, _ target: String) throws -> (status: Int, body: String) {
        let client = try cluster.nodes[node].client()
        try client.send(request(method, target))
        let answer = try client.answer()
        return (answer.status, answer.text)
    }

    @Test(arguments: [0, 1, 40, 3_000]) func allNodesSeeTheSameKeys(count: Int) throws {
        let keys = (0..<count).map { "k-\($0)" }
        try fill(keys)
        for client in try clients() {
            #expect(try client.ask("DBSIZE") == ":\(count)")
            #expect(try strings(client, try client.ask("KEYS", "*")).sorted() == keys.sorted())
            let matching = keys.filter { $0.hasSuffix("7") }
            #expect(try strings(client, try client.ask("KEYS", "k-*7")).sorted() == matching.sorted())
            if count == 0 {
                #expect(try client.ask("RANDOMKEY") == "$-1")
            } else {
                _ = try client.ask("RANDOMKEY")
                #expect(keys.contains(try client.line()))
            }
        }
    }

    @Test(arguments: ["1", "10", "5000"]) func aScanGoesOnAtAnotherNode(count: String) throws {
        let keys = (0..<700).map { "s-\($0)" }
        try fill(keys)
        let clients = try clients()
        var (cursor, found, turn): (String, [String], Int) = ("0", [], 0)
        repeat {
            let (next, some) = try scan(clients[turn % 3], cursor, "COUNT", count)
            (cursor, turn) = (next, turn + 1)
            found += some
            if turn == 2 { _ = try clients[0].ask("SET", "new-\(count)", "1") }
        } while cursor != "0"
        #expect(found.filter { $0.hasPrefix("s-") }.sorted() == keys.sorted())
        #expect(turn <= 2 + 1_024 / Int(count)!)
    }

    @Test func aListingGoesOnAtAnotherNodeAndItsPagesAreNoLongerThanAskedFor() throws {
        try fillOverHTTP((0..<300).map { "list-\($0)" } + (0..<300).map { "other-\($0)" })
        var (cursor, found, turn) = ("", 0, 0)
        while true {
            let answer = try http(turn % 3, "GET", "/v1/cache?prefix=list-&limit=70" + cursor)
            #expect(answer.status == 200, "\(answer.body)")
            let items = answer.body.quoted(behind: "\"key\":\"")
            #expect(items.count <= 70 && items.allSatisfy { $0.hasPrefix("list-") })
            found += items.count
            turn += 1
            guard let next = answer.body.quoted(behind: "\"next\":\"").first else { break }
            cursor = "&cursor=\(next)"
            #expect(try http(turn % 3, "GET", "/v1/cache?limit=1&cursor=\(next.dropLast())0x").status == 400)
        }
        #expect(found == 300 && turn >= 5)
    }

    @Test func aPrefixIsRemovedOnAllNodes() throws {
        try fillOverHTTP((0..<1_000).map { "\($0 % 2 == 0 ? "gone" : "kept")-\($0)" })
        #expect(try http(1, "DELETE", "/v1/cache?prefix=gone-") == (200, "{\"pending\":[]}\n"))
        for node in 0..<3 {
            #expect(try listedCount(at: node, prefix: "kept") == 500)
            #expect(try listedCount(at: node, prefix: "gone") == 0)
        }
        #expect(try http(2, "DELETE", "/v1/cache?all=true") == (200, "{\"pending\":[]}\n"))
        #expect(try listedCount(at: 0, prefix: "kept") == 0)
    }

    @Test func aMissingPrimaryCausesAnErrorInsteadOfAPartialList() throws {
        try fill(["here"])
        let partition = PartitionID(rawValue: 500)
        var settings = cluster.nodes[0].context.settings
        settings.limits.requestTime = 1_000
        cluster.nodes[0].context.live.adopt(settings)
        cluster.setPrimary(nil, of: partition)
        defer {
            cluster.setPrimary(500 % 3, of: partition)
            cluster.nodes[0].context.live.adopt(cluster.nodes[0].context.settings)
        }
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        for words in [["KEYS", "*"], ["DBSIZE"], ["RANDOMKEY"], ["SCAN", "0", "COUNT", "10000"]] {
            #expect(try client.ask(words) == "-CLUSTERDOWN No node could answer for some of the keys in time")
        }
        #expect(try client.ask("FLUSHDB") == "-ERR the request timed out, but may have taken effect")
        let answer = try http(0, "GET", "/v1/cache")
        #expect(answer.status == 503 && answer.body.contains("\"deadline\""))
        #expect(try http(0, "DELETE", "/v1/cache?prefix=x").status == 503)
    }
}

/// A token that is bound to keys sees and removes no others, wherever they are.
@Suite(.optimisedOnly) struct BoundWalkTests {
    @Test func aBoundTokenWalksThroughItsOwnKeys() throws {
        let cluster = CoordinatedNodes(
            count: 2, loops: 1,
            tokens: [
                TestTokens.entry("all", [.read, .write]),
                TestTokens.entry("team", [.read, .write], keys: ["team:*"]),
            ])
        let admin = try RESPLineClient(cluster.nodes[0], token: "all", database: 16)
        let writer = try cluster.nodes[0].client()
        for key in (0..<20).flatMap({ ["team:\($0)", "other:\($0)"] }) {
            #expect(try admin.ask("SET", key, "v") == "+OK")
            try writer.send(request("PUT", "/v1/cache/\(key)", TestTokens.field("all"), body: "v"))
            #expect(try writer.answer().status == 201)
        }
        for node in cluster.nodes {
            let client = try RESPLineClient(node, token: "team", database: 16)
            #expect(try client.ask("KEYS", "*") == "*20")
            for _ in 0..<20 {
                _ = try client.line()
                #expect(try client.line().hasPrefix("team:"))
            }
            #expect(try client.ask("FLUSHALL").hasPrefix("-NOPERM"))
            let http = try node.client()
            try http.send(request("GET", "/v1/cache", TestTokens.field("team")))
            let keys = try http.answer().text.quoted(behind: "\"key\":\"")
            #expect(keys.count == 20 && keys.allSatisfy { $0.hasPrefix("team:") })
            try http.send(request("DELETE", "/v1/cache?prefix=other:", TestTokens.field("team")))
            #expect(try http.answer().status == 403)
        }
        #expect(try admin.ask("DBSIZE") == ":40")
    }
}

extension String {
    /// The text after each `start`, up to the next quotation mark.
    fileprivate func quoted(behind start: String) -> [String] {
        let parts = split(separator: start, omittingEmptySubsequences: false).dropFirst()
        return parts.map { String($0.prefix { $0 != "\"" }) }
    }
}
