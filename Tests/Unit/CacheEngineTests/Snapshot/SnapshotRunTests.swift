import Cluster
import Foundation
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// A cache that is written to a file and read into another one.
@Suite struct SnapshotRunTests {
    private let folder: URL
    private var path: String { folder.appending(path: "snapshot").path }

    private static let boot = BootID(rawValue: 5)
    private static let savedState = SavedReplicaState(confirmedAt: 3 << 16, floor: 2 << 16)

    init() throws {
        folder = FileManager.default.temporaryDirectory.appending(path: "tribe-snapshot-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    }

    private func write(_ cache: TestCache, isLast: Bool = true, seed: PlacementSeed? = nil) -> SnapshotRun.Outcome? {
        let outcome = Monitor<SnapshotRun.Outcome?>(nil)
        let (path, loop) = (path, cache.directory.shards[0].loop)
        let header = SnapshotHeader(seed: seed ?? cache.directory.seed, boot: Self.boot, time: 1, isLast: isLast)
        loop.wait {
            _ = SnapshotRun(path, header, of: cache.directory, on: loop, savedState: { _ in Self.savedState }) {
                ended in
                outcome.withLock { $0 = ended }
            }
        }
        #expect(outcome.wait { $0 != nil })
        return outcome.now
    }

    private func read(into cache: TestCache, formerBoot: BootID? = boot) throws -> SnapshotLoading {
        try SnapshotLoading(SnapshotScanner(of: path), into: cache.directory, formerBoot: formerBoot)
    }

    @Test(arguments: ["clean", "crash", "periodic", "damaged"]) func allOrNothingIsLoaded(_ kind: String) throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 2)
        for number in 0..<50 { cache.put("key \(number)", Self.text(number)) }
        _ = write(cache, isLast: kind != "periodic")
        if kind == "damaged" { try HostFile.overwrite(path, at: 2_000, with: [1, 2, 3, 4, 5, 6, 7, 8]) }
        let copy = try TestCache(loops: 2)
        let loading = try? SnapshotLoading(
            SnapshotScanner(of: path), into: copy.directory, formerBoot: kind == "crash" ? nil : Self.boot,
            isAllOrNothing: true)
        #expect((loading != nil) == (kind == "clean") && copy.entryCount == (kind == "clean" ? 50 : 0))
    }

    private static func text(_ number: Int) -> String { String(repeating: "\(number) ", count: 1 + number % 50) }

    @Test(.optimisedOnly, arguments: [(1, 4), (4, 1), (4, 4)]) func theCacheIsTheSameWhateverTheNumberOfLoops(
        from: Int, to: Int
    ) throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: from)
        for number in 0..<5_000 { cache.put("key \(number)", Self.text(number)) }
        cache.put("tagged", "value", tags: ["a", "b"], ttl: 500_000, stale: 400_000)
        cache.put("large", String(repeating: "x", count: 3 << 20))
        cache.put("empty", "")
        cache.remove("key 7")
        cache.invalidate(tag: "c")
        guard case .written(let bytes) = write(cache) else { return #expect(Bool(false), "it was not written") }
        #expect(try Data(contentsOf: URL(fileURLWithPath: path)).count == bytes)
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["snapshot"])

        let copy = try TestCache(loops: to)
        let loading = try read(into: copy)
        #expect(loading.isWhole && loading.tally.entries == 5_002 && copy.entryCount == 5_002)
        #expect(loading.savedStates.count > 1_000 && Set(loading.savedStates.values) == [Self.savedState])
        for partition in PartitionID.all {
            let roots = [cache, copy].map { cache in
                let shard = cache.directory.shards[cache.directory.loopIndex(of: partition)]
                return shard.loop.wait { shard.lendKeyspace().store(of: partition).digestRoot }
            }
            #expect(roots[0] == roots[1])
        }
        #expect(copy.get("large")?.utf8.count == 3 << 20 && copy.get("key 7") == nil)
        #expect(Set(copy.each { $0.tags.digest }) == Set(cache.each { $0.tags.digest }.prefix(1)))
        copy.invalidate(tag: "b")
        #expect(copy.get("tagged") == nil)
    }

    /// Another node may have slept through it, and have a snapshot from before.
    @Test func thatAPartitionWasClearedIsKept() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        cache.put("key", "old")
        let partition = PartitionID(of: "key".utf8.span, seed: cache.directory.seed)
        let shard = cache.directory.shards[0]
        let old = shard.loop.wait {
            shard.lendKeyspace().store(of: partition).entries(
                of: [
                    XXH3.hash(
                        "key".utf8.span, seed: cache.directory.seed.rawValue)
                ], bytesMax: .max)
        }
        #expect(old.count == 1)
        #expect(cache.each { $0.clear(partition) } == [1])
        _ = write(cache)
        let copy = try TestCache(loops: 1)
        _ = try read(into: copy)
        let target = copy.directory.shards[0]
        let isTaken = target.loop.wait {
            let store = target.lendKeyspace().store(of: partition)
            return store.apply(old[0])
        }
        #expect(!isTaken && copy.get("key") == nil)
    }

    /// The clock was ahead of the wall, as it is after many stamps in one millisecond.
    @Test func writesAfterLoadingASnapshotGetNewerVersions() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        _ = cache.each { $0.keyspace.merge(time: ($0.now + 400) << 16) }
        cache.put("key", "old")
        _ = write(cache)
        let copy = try TestCache(loops: 1)
        _ = try read(into: copy)
        let next = copy.on("key") { $0.stamp() }
        let saved = cache.on("key") { shard in
            var version: Version?
            _ = shard.withEntry("key".utf8.span, allowStale: false) { version = $0.version }
            return version
        }
        #expect(try next > #require(saved))
    }

    @Test func loadingSkipsExpiredEntriesAndThoseFromTheFuture() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        cache.on("short") { shard in
            shard.put("short", "value", ttl: 30)
            // A primary's maintenance could remove the entry before the snapshot reaches it.
            shard.keyspace.setPrimaryEpoch(
                shard.partition(of: "short".utf8.span), isPrimary: false, leavesTombstones: false)
        }
        cache.put("long", "value", ttl: 600_000)
        _ = write(cache)
        let copy = try TestCache(loops: 1)
        #expect(Deadline.waitUntil { cache.get("short") == nil })
        let loading = try read(into: copy)
        #expect(loading.tally.entries == 1 && loading.tally.expired == 1 && copy.get("long") == "value")
        // Another node may have an older value.
        #expect(copy.on("short") { $0.keyspace.store(of: $0.partition(of: "short".utf8.span)).tombstoneCount } == 1)

        let now = cache.on("key") { $0.now }
        let entry = ahead(of: now)
        let index = copy.on("key") { $0.box.contents.table.partitions.localPartition(of: entry.partition) }
        let outcome = copy.on("key") { shard in
            shard.box.contents.table.restore(entry.bytes.span, entry.version, at: index, now: now)
        }
        #expect(outcome == .ahead)
    }

    private func ahead(of now: UInt64) -> (bytes: [UInt8], version: Version, partition: PartitionID) {
        let key = Array("key".utf8)
        let bytes = EntryCodec.encode(key: key.span, key.span, CacheMetadata())
        let partition = PartitionID(of: key.span, seed: PlacementSeed(rawValue: 7))
        return (bytes, Version(milliseconds: now + 10_000, counter: 0, node: 0), partition)
    }

    @Test func aSmallerBudgetTakesWhatFits() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 4, memory: 128 << 20)
        for number in 0..<3_000 { cache.put("key \(number)", String(repeating: "x", count: 10_000)) }
        _ = write(cache)
        let copy = try TestCache(loops: 4, memory: 24 << 20)
        let loading = try read(into: copy)
        #expect(loading.tally.entries > 800 && loading.tally.entries + loading.tally.unfitting == 3_000)
        #expect(copy.account.used <= copy.account.limits.limit)
        #expect(copy.entryCount == loading.tally.entries)
        copy.put("another", "value")
        #expect(copy.get("another") == "value")
    }

    @Test func aSnapshotIsOvertakenIfTheNodeRanAfterIt() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        cache.put("key", "value")
        for (isLast, former, mayBeStale) in [(true, 5, false), (true, 6, true), (false, 5, true)] {
            _ = write(cache, isLast: isLast)
            let loading = try read(
                into: try TestCache(loops: 1), formerBoot: BootID(rawValue: UInt64(former)))
            #expect(loading.savedStates.values.map(\.mayBeStale) == [mayBeStale])
        }
    }

    @Test func damageCostsNoMoreThanItsBlocks() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        for number in 0..<5_000 { cache.put("key \(number)", "value") }
        _ = write(cache)
        var bytes = try Data(contentsOf: URL(fileURLWithPath: path))
        for index in stride(from: 10_000, to: bytes.count, by: bytes.count / 4) { bytes[index] ^= 0xff }
        try bytes.write(to: URL(fileURLWithPath: path))
        let copy = try TestCache(loops: 1)
        let loading = try read(into: copy)
        #expect(!loading.isWhole && loading.damagedBytes > 0)
        #expect((4_900..<5_000).contains(loading.tally.entries))
    }

    @Test func anotherClustersKeysAreNotTaken() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        _ = write(cache, seed: PlacementSeed(rawValue: 8))
        #expect(throws: SnapshotLoading.Failure.ofAnotherCluster) { try read(into: cache) }
    }

    @Test func aFailedSaveKeepsThePreviousSnapshot() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let cache = try TestCache(loops: 1)
        cache.put("key", "value")
        _ = write(cache)
        let before = try Data(contentsOf: URL(fileURLWithPath: path))
        // Its draft would stand where a folder is.
        try FileManager.default.createDirectory(atPath: path + ".new", withIntermediateDirectories: true)
        guard case .failed(let reason) = write(cache) else { return #expect(Bool(false), "it was written") }
        #expect(reason.contains("snapshot.new"))
        #expect(try Data(contentsOf: URL(fileURLWithPath: path)) == before)
    }
}
