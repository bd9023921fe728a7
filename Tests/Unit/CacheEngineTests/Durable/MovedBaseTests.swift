import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct MovedBaseTests {
    private static func entry(_ key: [UInt8], _ value: [UInt8], deadlines: Deadlines = .none) -> [UInt8] {
        EntryCodec.encode(key: key.span, value.span, CacheMetadata(deadlines: deadlines))
    }

    @Test(arguments: [0, 1, 250, CacheKey.lengthMax]) func aMovedEntryGainsOnlyThePrefix(keyLength: Int) {
        let name = [UInt8](repeating: 97, count: keyLength)
        let deadlines = Deadlines(expiresAt: 5_000, staleUntil: 0)
        let moved = EntryCodec.madeDurable(Self.entry(name, [1, 2], deadlines: deadlines))
        let key = DatabaseID.durableZero.key(for: name.span)
        #expect(moved == Self.entry(key, [1, 2], deadlines: deadlines))
    }

    @Test func onlyTheSealedAttemptIsLoaded() throws {
        let log = NaiveLog()
        let value = [UInt8](repeating: 1, count: 400_000)
        for (names, isLast) in [(["lost", "b"], false), (["a", "b"], true)] {
            let claimed = try #require(log.perform(.claim)).state
            var base = MovedBase(
                after: claimed, seed: PlacementSeed(rawValue: TableHarness.seed), version: Version(time: 1, node: 0))
            for name in names { base.add(Self.entry(bytes(name), value)) }
            base.count(keys: 2, bytes: 800_000)
            while base.hasWholeChunk { #expect(log.perform(.append(base.takeAppend())) != nil) }
            if isLast { #expect(log.perform(.append(base.takeAppend(isLast: true))) != nil) }
        }

        let node = try DatabaseNode()
        node.core = DurableCore(.durableZero)
        node.core.home = .here(isWhole: true)
        try node.harness.putPlain(bytes("cached"), [1])
        try node.load(log)
        let found = ["a", "b", "lost", "cached"].map(bytes).map {
            node.harness.get(DatabaseID.durableZero.key(for: $0.span))
        }
        #expect(found == [value, value, nil, nil] && log.seals == 1)
    }

    @Test func aLogWithoutASealBeginsEmptyAndLeavesTheHTTPCache() throws {
        let node = try DatabaseNode()
        node.core = DurableCore(.durableZero)
        node.core.home = .here(isWhole: true)
        try node.harness.putPlain(bytes("cached"), [1])
        try node.load(NaiveLog())
        let cached = node.harness.get(bytes("cached"))
        #expect(node.report.size.keys == 0 && cached == [1])
    }
}
