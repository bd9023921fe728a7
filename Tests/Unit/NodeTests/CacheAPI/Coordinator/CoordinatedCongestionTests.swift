import CacheEngine
import TestSupport
import Testing

@testable import CacheAPI
@testable import Node

/// Long answers of other nodes, when there is no room for them on the way or at their end.
@Suite(.serialized, .optimisedOnly) struct CoordinatedCongestionTests {
    private static let cluster = CoordinatedNodes(count: 3, loops: 2)
    private var cluster: CoordinatedNodes { Self.cluster }
    private static let size = 4 << 20
    private static let value = String(repeating: "x", count: size)

    private func setValue(_ name: String, at node: Int) throws -> String {
        let key = cluster.key(of: node, name)
        #expect(try RESPLineClient(cluster.nodes[node], database: 16).ask("SET", key, Self.value) == "+OK")
        return key
    }

    /// An expectation looks at whatever it names, so it names no client that holds a long reply.
    private func expectValue(_ client: RESPLineClient) throws {
        let head = try client.line()
        try #require(head == "$\(Self.size)")
        let line = try client.line()
        #expect(line == Self.value)
    }

    /// The value is nowhere else once it was deleted.
    @Test func theReplyToAWriteIsDeliveredEvenIfMemoryIsFull() throws {
        let (kept, deleted) = (try setValue("kept", at: 1), try setValue("deleted", at: 1))
        let client = try RESPLineClient(cluster.nodes[0], database: 16)
        let account = cluster.nodes[0].context.cache.account
        let rest = account.limits.limit - account.used
        #expect(account.reserve(rest))
        defer { account.release(rest) }
        #expect(try client.ask("GET", kept).hasPrefix("-OOM"))
        try client.send(["GETDEL", deleted])
        try expectValue(client)
        #expect(try client.ask("EXISTS", deleted) == ":0")
    }

    @Test func onlyReadsWaitForAPeerThatTakesItsAnswersSlowly() throws {
        let key = try setValue("long", at: 0)
        let (short, written) = (cluster.key(of: 0, "short"), cluster.key(of: 0, "written"))
        let own = try RESPLineClient(cluster.nodes[0], database: 16)
        #expect(try own.ask("SET", short, "v") == "+OK")
        cluster.board.state.withLock { $0.refusals[[0, 1]] = .max }
        defer { cluster.board.state.withLock { $0.refusals = [:] } }
        let readers = try (0..<12).map { _ in try RESPLineClient(cluster.nodes[1], database: 16) }
        for reader in readers { try reader.send(["GET", key]) }
        let (port, slow) = (cluster.board.state.withLock { $0.ports[0] }, Board.id(1)!)
        #expect(Deadline.waitUntil { port.isCongested(slow) })

        let waiting = try RESPLineClient(cluster.nodes[1], database: 16)
        try waiting.send(["GET", short])
        let writer = try RESPLineClient(cluster.nodes[1], database: 16)
        try writer.send(["SET", written, "v"])
        try #require(Deadline.waitUntil { (try? own.ask("EXISTS", written)) == ":1" })
        let other = try RESPLineClient(cluster.nodes[2], database: 16)
        #expect(try other.ask("STRLEN", key) == ":\(Self.size)")

        cluster.board.state.withLock { $0.refusals = [:] }
        for reader in readers { try expectValue(reader) }
        #expect(try waiting.lines(2) == ["$1", "v"])
        #expect(try writer.line() == "+OK")
    }
}
