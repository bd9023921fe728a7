import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheAPI
@testable import Node
@testable import RedisAPI

/// A node that takes a key for one of another partition, as one with another seed would. Whoever is asked has no place
/// for it, and may not even be its primary.
@Suite(.optimisedOnly) struct StrayKeyTests {
    private static let cluster = CoordinatedNodes(count: 2, loops: 2)
    private let partition: PartitionID
    /// Its partition is on another loop than `partition`.
    private let stray: String

    init() {
        let cluster = Self.cluster
        let partition = cluster.partition(of: cluster.key(of: 0))
        self.partition = partition
        stray = (0...).lazy.map { "stray-\($0)" }
            .first { cluster.partition(of: $0).rawValue % 2 != partition.rawValue % 2 }!
    }

    private static func words(_ words: String...) -> ArgumentList {
        var list = ArgumentList()
        for word in words { list.append(Array(word.utf8).span) }
        return list
    }

    private static func command(_ list: ArgumentList) -> CommandWork {
        CommandWork(CommandTable.shared.commands[CommandTable.shared.index(of: list.arguments[0])!], list)
    }

    /// The first node's answer when the second asks for `work` on `partition`.
    private func ending(_ work: @escaping @Sendable (Coordinator) -> any CoordinatedWork) -> Forwarder.Ending? {
        let loop = Self.cluster.nodes[1].context.loopSet.loops[Int(partition.rawValue) % 2]
        let ending = Monitor<Forwarder.Ending?>(nil)
        loop.wait { [partition] in
            let coordinator = LoopRedis.of(loop).executor.coordinator
            coordinator.submit(partition, isRead: false, time: 10_000, work(coordinator)) { end in
                ending.withLock { $0 = end }
            }
        }
        _ = ending.wait { $0 != nil }
        return ending.now
    }

    @Test func nothingIsDoneWithIt() {
        let refused = Forwarder.Ending.answered(.refused(.unreadable))
        let stray = stray
        #expect(ending { _ in Self.command(Self.words("SET", stray, "1")) } == refused)
        #expect(ending { _ in WatchWork([Array(stray.utf8)]) } == refused)
        #expect(ending { _ in BatchWork([.init(key: Array(stray.utf8), action: .delete)], requestID: "") } == refused)
        #expect(ending { _ in Self.command(Self.words("GET", stray)) } == refused)
        for (head, body) in [("DELETE /v1/cache/\(stray) HTTP/1.1\r\nHost: localhost\r\n\r\n", ""), ("", stray)] {
            #expect(ending { _ in RawExchange(head: head, body: body) } == refused)
        }
    }

    @Test func aPlainPutIsRefusedForAStrayKeyAndBeyondItsLimits() {
        let (key, long) = (Self.cluster.key(of: 0), String(repeating: "x", count: CacheMetadata.contentTypeMax + 1))
        let cases: [(String, UInt64, String, Bool)] = [
            (key, 1, "", false), (stray, 1, "", true), (key, .max, "", true), (key, 1, long, true),
        ]
        for (key, ttl, type, isRefused) in cases {
            var writer = WireWriter()
            for time in [ttl, 0] { writer.append(time) }
            for text in [type, "value"] { writer.append(text: text) }
            let work = RawExchange(head: "", body: key, rest: writer.bytes, isChange: true)
            #expect((ending { _ in work } == .answered(.refused(.unreadable))) == isRefused)
        }
    }

    private struct RawExchange: CoordinatedWork {
        let head: String
        let body: String
        var rest: [UInt8] = []
        var isChange = false
        let byteCount = 0

        var forwarded: ForwardedWork {
            var writer = WireWriter()
            writer.append(LongPoll.unsaid)
            writer.append(text: head)
            writer.append(text: body)
            writer.append(raw: rest)
            return ForwardedWork(kind: .exchange, bytes: writer.bytes)
        }

        func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool { true }
        func run(on shard: isolated CacheShard, _ node: NodeContext) -> [UInt8] { [] }
    }
}
