import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

/// Versions from a clock that was ahead (cache rule: versions), and hidden entries (cache rule: hidden entries).
struct StampTests {
    private static let now: UInt64 = 1_700_000_000_000
    private static let future = Version(milliseconds: now + 600_000, counter: 0, node: 2)
    private let key = bytes("{here}a")
    private let other = bytes("{here}b")
    private let box: ShardBox

    init() throws {
        let table = try TableHarness(loop: Int(TableHarness.partition(of: key).rawValue), loopCount: PartitionID.count)
        var random = SeededRandom(seed: 1)
        box = ShardBox(ShardContents(table: table.table, tags: TagStamps(using: &random), clock: HybridClock(node: 1)))
    }

    private func putFromTheFuture() throws {
        let (value, tags) = ([UInt8(1)], box.contents.tags)
        try box.contents.table.putPlain(
            box.contents.table.key(key.span), .bytes(value.span), now: Self.now, version: Self.future, tags: tags)
        box.contents.noteVersion(time: Self.future.time)
    }

    private func put(_ key: [UInt8]) throws { try box.contents.putPlain(key.span, .bytes(key.span), now: Self.now) }

    private func remove(_ key: [UInt8]) -> RemoveOutcome {
        box.contents.remove(key.span, condition: .always, now: Self.now)
    }

    private func isShown(_ key: [UInt8]) -> Bool {
        let isFound = box.contents.withEntry(key.span, allowStale: false, now: Self.now) { _ in }
        #expect(isFound == (box.contents.facts(of: key.span, now: Self.now) != nil))
        return isFound
    }

    private func version(_ key: [UInt8]) -> Version {
        box.contents.table.version(of: box.contents.table.keyHash(of: key.span), at: 0) ?? .zero
    }

    @Test func changesOutdoTheirKeyAndLeaveOtherKeysInThePresent() throws {
        try putFromTheFuture()
        try put(key)
        let written = version(key)
        #expect(remove(key) == .removed)
        let deleted = version(key)
        try put(key)
        try put(other)
        #expect(Self.future < written && written < deleted && deleted < version(key))
        #expect(version(other).milliseconds == Self.now)
    }

    @Test(arguments: [DatabaseID.httpCache, nil]) func aFlushRemovesThemAndLaterWritesStay(database: DatabaseID?) throws
    {
        try putFromTheFuture()
        let stamp = box.contents.stampAboveAll(now: WallTime(milliseconds: Self.now))
        box.contents.table.clear(TableHarness.partition(of: key), of: database, before: stamp)
        try put(other)
        #expect(!isShown(key) && isShown(other) && version(other) > stamp)
    }

    @Test func unprovenEntriesAreHiddenAndThoseDeletedMeanwhileStayAway() throws {
        let new = bytes("{here}c")
        for key in [key, other] { try put(key) }
        box.contents.table.setHiddenThrough(Self.future, at: 0)
        box.contents.noteVersion(time: Self.future.time)
        try put(new)
        #expect(!isShown(key) && !isShown(other) && isShown(new))
        #expect(remove(other) == .absent && version(other) > Self.future)
        box.contents.table.setHiddenThrough(.zero, at: 0)
        #expect(isShown(key) && !isShown(other) && isShown(new))
    }
}
