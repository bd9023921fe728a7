import CacheAPI
import Host
import Settings
import TestSupport
import Testing

@testable import CacheEngine
@testable import Node

/// Small transactions and scripts apply wholly or not at all, wherever memory use stands.
@Suite(.serialized) struct WholeBatchTests {
    private static let node = TestNode.start(loops: 2)
    private var account: MemoryAccount { Self.node.context.cache.account }

    private func client(_ eviction: Eviction) throws -> RESPLineClient {
        Self.node.context.adopt(eviction)
        account.budget = 8 << 20
        let redis = try RESPLineClient(Self.node)
        try #require(try redis.ask("FLUSHALL") == "+OK" && redis.ask("SELECT", "8") == "+OK")
        return redis
    }

    private func script(_ commands: some Collection<[String]>) -> [String] {
        let words = commands.flatMap { $0 }
        var indexes = (1...words.count).makeIterator()
        let calls = commands.map { "redis.call(\($0.map { _ in "ARGV[\(indexes.next()!)]" }.joined(separator: ",")))" }
        return ["EVAL", calls.joined(separator: " ") + " return 1", "0"] + words
    }

    /// Every reply must be one line.
    private func transact(_ commands: [[String]], _ redis: RESPLineClient) throws -> [String] {
        for words in [["MULTI"]] + commands { _ = try redis.ask(words) }
        let head = try redis.ask("EXEC")
        return head.hasPrefix("*") ? try redis.lines(commands.count) : [head]
    }

    @Test(arguments: [Eviction.evict, .refuse], [1, 2] as [UInt64])
    func aMoveIsWholeAmongCopiesAndChangesOfTheBudget(eviction: Eviction, seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let redis = try client(eviction)
        let jobs = (0..<400).map(String.init)
        try #require(try redis.ask(["SADD", "due"] + jobs) == ":400")
        // Copies from other primaries take memory without asking, and this node cannot evict them.
        var copies = 0
        defer { account.charge(-copies) }
        var moved = 0
        for job in jobs {
            account.charge(-copies)
            copies = [0, 0, 5, 7, 8, 16].randomElement(using: &random)! << 20
            account.charge(copies)
            account.budget = [1, 2, 8, 8, 12].randomElement(using: &random)! << 20

            let item = String(repeating: "x", count: Int.random(in: 1...20_000, using: &random))
            let steps = [["SREM", "due", job], ["RPUSH", "ready", item], ["INCR", "moved"]].shuffled(using: &random)
            let forms = [
                steps, [script(steps)], [script(steps.prefix(1))] + steps[1...], [steps[0], script(steps[1...])],
            ]
            let form = forms.randomElement(using: &random)!
            let replies = try transact(form, redis)
            if replies.allSatisfy({ $0.hasPrefix(":") }) { moved += 1 }

            let place: Comment = "\(form.map { $0[0] }) of \(steps.map { $0[0] }): \(replies)"
            try #require(try redis.ask("SCARD", "due") == ":\(jobs.count - moved)", place)
            try #require(try redis.ask("LLEN", "ready") == ":\(moved)", place)
            let counter = try redis.ask("GET", "moved")
            try #require(try (counter == "$-1" ? "0" : redis.line()) == "\(moved)", place)
        }
        #expect((50..<350).contains(moved))
    }

    @Test(arguments: [Eviction.evict, .refuse], [false, true])
    func endlessLiftedBatchesStopNearTheCeiling(eviction: Eviction, isScript: Bool) throws {
        let redis = try client(eviction)
        account.budget = 32 << 20
        try #require(try redis.ask(["SADD", "due"] + (0..<150).map(String.init)) == ":150")
        var done = 0
        for job in 0..<150 {
            // The removal lifts the usual limits.
            let steps = [["SREM", "due", "\(job)"], ["SETRANGE", "log:\(job)", "399999", "x"]]
            if try transact(isScript ? [script(steps)] : steps, redis).allSatisfy({ $0.hasPrefix(":") }) { done += 1 }
        }
        let limits = account.limits
        #expect((limits.limit...limits.ceiling + limits.overdraft).contains(account.used))
        #expect(try redis.ask("SCARD", "due") == ":\(150 - done)" && redis.ask("DBSIZE") == ":\(done + 1)")

        account.budget = 4 << 20
        #expect(try transact([["SREM", "due", "149"], ["DEL", "log:0"]], redis) == [":1", ":1"])
        #expect(try transact([["STRLEN", "log:0"], script([["DEL", "log:1"]])], redis) == [":0", ":1"])
    }

    /// Each write evicts at most a few hundred entries, which is too little among tiny ones.
    @Test(arguments: ["{m}", ""]) func batchesThatOutrunEvictionStayNearTheCeiling(tag: String) throws {
        let redis = try client(.evict)
        try #require(try redis.ask("SELECT", "16") == "+OK")
        for start in stride(from: 0, to: 100_000, by: 1_000) {
            _ = try redis.ask(["MSET"] + (start..<start + 1_000).flatMap { ["{m}\($0)", "1"] })
        }
        try #require(try redis.ask(["SADD", "{m}due"] + (0..<60).map(String.init)) == ":60")
        let batches = (0..<60).map { "MULTI\r\nSREM {m}due \($0)\r\nSETRANGE \(tag)big\($0) 300000 x\r\nEXEC\r\n" }
        try redis.socket.send(batches.joined() + "ECHO end\r\n")
        var (peak, removed, added) = (0, 0, 0)
        while case let line = try redis.line(), line != "end" {
            peak = max(peak, account.used)
            if line == ":1" { removed += 1 }
            if line == ":300001" { added += 1 }
        }
        #expect(peak <= account.limits.ceiling + 3 * account.limits.overdraft && removed == added)
    }

    @Test func aFieldsDeadlineAboveTheCeilingRefusesTheRemovalBeforeIt() throws {
        let redis = try client(.refuse)
        try #require(try redis.ask("SADD", "due", "1") == ":1" && redis.ask("HSET", "codes", "a", "1") == ":1")
        account.budget = 1 << 20
        let replies = try transact([["SREM", "due", "1"], ["HEXPIRE", "codes", "100", "FIELDS", "1", "a"]], redis)
        #expect(try replies.allSatisfy { $0.hasPrefix("-OOM") } && redis.ask("SCARD", "due") == ":1")
    }

    @Test func oneLargeBatchStopsAtTheCeiling() throws {
        let redis = try client(.evict)
        let replies = try transact((0..<60).map { ["SETRANGE", "log:\($0)", "199999", "x"] }, redis)
        #expect(replies.first == ":200000" && replies.last?.hasPrefix("-OOM") == true)
        #expect((account.limits.limit...account.limits.ceiling).contains(account.used))
    }
}
