import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// Durable rule: flushes. The nodes drop two keys in a turn.
struct DurableFlushTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode

    init() throws {
        primary = try DatabaseNode(chunkBytes: 500)
        try primary.load(log)
        for number in 0..<60 { try put(number) }
        primary.store(log)
    }

    private func put(_ number: Int) throws {
        let name = Array("key\(number)".utf8)
        try primary.harness.putPlain(testDatabase.key(for: name.span), [UInt8](repeating: 1, count: 100))
    }

    private func flush() {
        let version = primary.harness.stamp()
        primary.harness.table.beginFlush(of: testDatabase, version: version)
        primary.commit {}
    }

    private func keys(of node: DatabaseNode) -> Int { node.harness.table.entries(of: testDatabase) }

    private var isFlushing: Bool { primary.harness.table.isFlushing(testDatabase) }

    /// The keys that a node finds after a crash of the primary.
    private func keysAfterCrash() throws -> Int {
        let (node, copy) = (try DatabaseNode(), NaiveLog())
        (copy.state, copy.lanes) = (log.state, log.lanes)
        try node.load(copy)
        return keys(of: node)
    }

    @Test func aSliceOfLargeValuesEndsAfterSixteenMebibytes() throws {
        let node = try DatabaseNode()
        for number in 0..<40 {
            let name = Array("large\(number)".utf8)
            try node.harness.putPlain(testDatabase.key(for: name.span), [UInt8](repeating: 1, count: 1 << 19))
        }
        let localPartition = node.harness.table.localPartition(of: testDatabase)
        let hasMore = node.harness.table.dropSome(at: localPartition, keysMax: 1_000)
        #expect(hasMore && keys(of: node) == 8)
    }

    @Test func theClearIsStoredBeforeTheKeysAreDropped() throws {
        flush()
        primary.step(log)
        #expect(isFlushing && keys(of: primary) > 50 && log.state.size == DurableSize())
        #expect(try keysAfterCrash() == 0)
    }

    @Test(arguments: [true, false]) func noBaseBringsFlushedKeysBack(isCompacting: Bool) throws {
        while isCompacting, log.lanes[.base]?.last?.number != log.state.last {
            for number in 0..<60 { try put(number) }
            primary.commit {}
            primary.step(log)
        }
        flush()
        while isFlushing { primary.step(log) }
        try put(1)
        primary.store(log)
        for _ in 0..<200 {
            primary.step(log)
            #expect(try keysAfterCrash() == 1)
        }
    }

    @Test func flushedKeysDoNotExpireBehindTheClear() throws {
        _ = try primary.harness.put(durableKey(0), [1], ttl: 1)
        flush()
        #expect(primary.harness.table.expireSome(now: primary.harness.now + 10, visits: 10_000) == 0)
        while isFlushing { primary.step(log) }
        let expiresAgain = primary.harness.table.isOwn(testDatabase.partition!)
        #expect(expiresAgain)
    }

    @Test func aLoadReplaysAFlushInSlicesAndThenTheRestOfItsRecord() throws {
        let version = primary.harness.stamp()
        primary.harness.table.clear(testDatabase.partition!, of: testDatabase, before: version)
        try put(1)
        primary.commit {}
        try put(2)
        primary.store(log)

        let node = try DatabaseNode()
        while node.core.phase != .serving {
            let before = keys(of: node)
            node.step(log)
            try #require(node.core.failure == nil)
            #expect(before - keys(of: node) <= 4)
        }
        #expect(node.contents() == primary.contents() && keys(of: node) == 2)
    }

    @Test func aPrimaryThatLosesItsLogEndsTheFlush() throws {
        flush()
        primary.answered(try #require(primary.nextCall()).ticket, nil)
        #expect(!isFlushing)
        try primary.load(log)
        #expect(keys(of: primary) == 60, "the clear was never stored")
    }
}
