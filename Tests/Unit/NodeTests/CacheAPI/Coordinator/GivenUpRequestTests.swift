import Foundation
import Host
import Reactor
import Replication
import TestSupport
import Testing
import Web

@testable import Node

/// An error tells the truth, and a request that was given up starts no more writes. Node 0 has the clients and node 1
/// the keys. test_groups_given_up.py has the batches of durable databases.
@Suite(.serialized, .optimisedOnly) struct GivenUpRequestTests {
    enum Front: CaseIterable {
        case resp, rest
    }

    enum Event: CaseIterable {
        case deadline, stall, revocation, changedToken
    }

    private static let roles: [RoleName] = [.read, .write, .admin, .scripts]
    private static let tokens = [TestTokens.entry("owner", roles), TestTokens.entry("client", roles)]
    private static let cluster = CoordinatedNodes(count: 2, loops: 2, tokens: tokens)
    private var cluster: CoordinatedNodes { Self.cluster }

    private static let key = cluster.key(of: 1, "written")
    private static let heldKey = cluster.key(of: 1, "held")
    /// Each waits for `heldKey`, and holds up the rest of its pipeline.
    private static let leaders = [
        [["MGET", heldKey]], [["EVAL_RO", "return 1", "1", heldKey]], [["MGET", heldKey], ["PUBLISH", "news", "1"]],
    ]
    /// Each changes whether `key` exists.
    private static let writes = [
        [["SET", key, "1"]], [["RPUSH", key, "1"]], [["MSET", key, "1", cluster.key(of: 0), "1"]],
        [["EVAL", "return redis.call('SET', KEYS[1], 1)", "1", key]], [["MULTI"], ["SET", key, "1"], ["EXEC"]],
        [["FLUSHDB"]],
    ]

    private func client(_ token: String) throws -> RESPLineClient {
        try RESPLineClient(cluster.nodes[0], token: token, database: 16)
    }

    private func publish(_ entries: [TokenEntry]) {
        let isDone = Monitor(false)
        cluster.nodes[0].context.publish(entries) { _ in isDone.withLock { $0 = true } }
        _ = isDone.wait { $0 }
    }

    /// The monotonic clock of the nodes, in milliseconds.
    private var now: MonotonicTime { MonotonicClock.now }

    private func cause(_ event: Event) {
        switch event {
        case .deadline:
            let deadline = now + 120
            #expect(Deadline.waitUntil { now >= deadline })
        case .stall:
            let end = now + 1
            cluster.board.state.withLock { $0.stalledUntil = end }
            // A loop's cached time is rounded down, and later input must arrive after the stall.
            #expect(Deadline.waitUntil { now >= end + 10 })
        case .revocation: publish([Self.tokens[0]])
        case .changedToken: publish([Self.tokens[0], TestTokens.entry("client", Self.roles + [.jobs])])
        }
    }

    /// A pipeline has no request under way for a moment between two commands, so one look is not enough.
    private func waitUntilIdle() {
        var idleLooks = 0
        let isIdle = Deadline.waitUntil {
            idleLooks = cluster.hasRequests(at: 0) ? 0 : idleLooks + 1
            return idleLooks == 50
        }
        #expect(isIdle)
    }

    /// Runs `event` while the first command waits at its primary. Returns the answer as text.
    private func run(_ commands: [[String]], over front: Front, during event: Event) throws -> String {
        let redis = try client("client")
        let http = try cluster.nodes[0].client()
        let body = String(decoding: try JSONEncoder().encode(commands), as: UTF8.self)
        let fields = TestTokens.field("client") + (event == .deadline ? "X-Request-Timeout: 100ms\r\n" : "")
        try cluster.holding(Self.heldKey, at: 1) {
            switch front {
            case .resp:
                try redis.socket.send(
                    (commands + [["QUIT"]]).map { "\"\($0.joined(separator: "\" \""))\"\r\n" }.joined())
            case .rest: try http.send(request("POST", "/db/16/pipeline", fields, body: body))
            }
            #expect(Deadline.waitUntil { cluster.hasRequests(at: 0) })
            cause(event)
        }
        guard front == .rest else { return sequence(state: 0) { _ in try? redis.line() }.joined(separator: "\n") }
        if let answer = try? http.answer() { return "\(answer.status) \(answer.text)" }
        // The pipeline goes on without its connection.
        waitUntilIdle()
        return "closed"
    }

    @Test(arguments: Front.allCases, Event.allCases)
    func noWriteBeginsOnceItsRequestContextHasEnded(front: Front, event: Event) throws {
        guard front == .rest || event != .deadline else { return }
        let owner = try client("owner")
        for leader in Self.leaders {
            for write in Self.writes where front == .resp || write.count == 1 {
                let existed = write == [["FLUSHDB"]]
                _ = try owner.ask(existed ? ["SET", Self.key, "1"] : ["DEL", Self.key])
                let answer = try run(leader + write, over: front, during: event)
                publish(Self.tokens)

                let place: Comment = "\(leader + write): \(answer)"
                let exists = try owner.ask("EXISTS", Self.key) == ":1"
                #expect((exists != existed) == (event == .changedToken), place)
                #expect(try owner.ask("SET", Self.key, "fresh") == "+OK", place)
                switch event {
                case .deadline: #expect(answer.hasPrefix("503 "), place)
                case .stall: #expect(answer.contains("stalled"), place)
                case .revocation: #expect(answer.contains(front == .rest ? "closed" : "NOAUTH"), place)
                case .changedToken: #expect(!answer.contains("NOAUTH"), place)
                }
            }
        }
    }

    /// The held key's primary is silent for longer than the request waits.
    @Test(arguments: [
        ("/pipeline", #"[["INCR","HELD"],["INCR","HELD"]]"#), ("/", #"["MSET","HELD","1","OWN","1"]"#),
        ("/multi-exec", #"[["SET","HELD","1"],["SET","OWN","1"]]"#), ("/", #"["LMPOP","2","HELD","QUEUE","LEFT"]"#),
    ])
    func aRESTRequestThatFailsLateGets503AndPopsNothing(path: String, body: String) throws {
        let redis = try client("owner")
        let queue = cluster.key(of: 0, "queue")
        _ = try redis.ask("DEL", Self.heldKey, queue)
        _ = try redis.ask("RPUSH", queue, "job")
        let body = body.replacing("HELD", with: Self.heldKey).replacing("OWN", with: cluster.key(of: 0))
            .replacing("QUEUE", with: queue)
        let http = try cluster.nodes[0].client()
        let fields = TestTokens.field("client") + "X-Request-Timeout: 100ms\r\n"
        try cluster.holding(Self.heldKey, at: 1) {
            try http.send(request("POST", "/db/16" + path, fields, body: body))
            let status = try http.answer().status
            #expect(status == 503)
        }
        waitUntilIdle()
        #expect(try redis.ask("LLEN", queue) == ":1")
    }

    @Test func aWriteBehindABlockedCommandIsStaleThoughItsSocketWasNotRead() throws {
        let redis = try client("owner")
        try redis.socket.send("PING\r\nBLPOP list 0\r\n")
        #expect(try redis.line() == "+PONG")
        try redis.send(["SET", "behind", "1"])
        cause(.stall)
        #expect(try client("owner").ask("RPUSH", "list", "item") == ":1")
        #expect(try redis.lines(6).last == "-CLUSTERDOWN This node was stalled. Nothing was done")
        #expect(try redis.ask("SET", "behind", "2") == "+OK")

        try redis.socket.send("PING\r\nBLPOP empty 0.1\r\n")
        #expect(try redis.line() == "+PONG")
        cause(.stall)
        #expect(try redis.line() == "*-1")
        #expect(try redis.ask("SET", "behind", "3") == "+OK")
    }

    @Test func aStaleConnectionThatNeverRunsDryIsEnded() throws {
        let redis = try client("owner")
        try redis.socket.send("PING\r\nBLPOP empty 0.1\r\nSET")
        #expect(try redis.line() == "+PONG")
        cause(.stall)
        #expect(try redis.line() == "*-1")
        let start = ContinuousClock.now
        // Every read ends within a command.
        while (try? redis.socket.send(" streamed 1\r\nSET")) != nil, let reply = try? redis.line() {
            try #require(reply.hasPrefix("-CLUSTERDOWN") && start.duration(to: .now) < .seconds(60))
        }
        #expect(start.duration(to: .now) >= .seconds(4.9))
        #expect(try client("owner").ask("EXISTS", "streamed") == ":0")
    }

    @Test(arguments: [0, 1]) func aRefusedRetryDoesNotSpeakForTheFirstTry(primary: Int) throws {
        let redis = try client("owner")
        let key = cluster.key(of: primary, "pushed")
        defer { cluster.board.state.withLock { $0.mayLackEntries = false } }
        cluster.board.state.withLock { $0.losesNextWrite = true }
        #expect(try redis.ask("RPUSH", key, "1") == "-ERR the request timed out, but may have taken effect")
        #expect(try redis.ask("RPUSH", key, "2").hasSuffix("Nothing was done"))
        cluster.board.state.withLock { $0.mayLackEntries = false }
        #expect(try redis.ask("LLEN", key) == ":1")
    }

    @Test func aRefusedWatchAbortsOnlyATransactionThatWasSentBehindIt() throws {
        let redis = try client("owner")
        func refuseWatch(before rest: String) throws {
            cluster.board.state.withLock { $0.outside = [0] }
            defer { cluster.board.state.withLock { $0.outside = [] } }
            try redis.socket.send("WATCH watched\r\n" + rest)
            #expect(try redis.line().hasPrefix("-CLUSTERDOWN"))
        }

        try refuseWatch(before: "MULTI\r\nSET watched 1\r\n")
        try redis.send(["EXEC"])
        #expect(try redis.lines(3).last?.hasPrefix("-EXECABORT") == true)
        try refuseWatch(before: "")
        try redis.socket.send("WATCH watched\r\nMULTI\r\nSET watched 2\r\nEXEC\r\n")
        #expect(try redis.lines(5).suffix(2) == ["*1", "+OK"])
    }

    @Test func aFlushThatFailsMayHaveTakenEffectAndEndsItsTransaction() throws {
        let redis = try client("owner")
        defer { cluster.board.state.withLock { $0.outside = [] } }
        cluster.board.state.withLock { $0.outside = [0] }
        #expect(try redis.ask("FLUSHDB").hasSuffix("may have taken effect"))
        #expect(try redis.ask("KEYS", "*").hasPrefix("-CLUSTERDOWN"))
        try redis.socket.send("MULTI\r\nFLUSHDB\r\nPUBLISH news 1\r\nEXEC\r\n")
        #expect(try redis.lines(6).last == "-ERR skipped because an earlier command failed")
    }
}
