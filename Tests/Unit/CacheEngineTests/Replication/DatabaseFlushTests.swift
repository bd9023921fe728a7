import Cluster
import Reactor
import Replication
import Testing

@testable import CacheEngine

/// The tombstone that FLUSHDB leaves in a replicated partition.
struct DatabaseFlushTests {
    private static let name = Array("name".utf8)
    private static let localPartition = Int(PartitionID(of: name.span, seed: PlacementSeed(rawValue: 1)).rawValue)
    private static let flush = ReplicaEntry(
        keyHash: DatabaseID.allVolatile[1].flushHash, version: Version(time: 5, node: 0),
        content: .drop(.deleted, leavesTombstone: true))

    private func makeTable() throws -> CacheTable {
        try CacheTable(
            CacheTable.Settings(seed: 1, secret: HashSecret(seed: 2), reservation: 1 << 30),
            account: MemoryAccount(budget: 16 << 20, shards: 1))
    }

    private func put(in database: Int, at time: UInt64) -> ReplicaEntry {
        let key = DatabaseID.allVolatile[database].key(for: Self.name.span)
        return ReplicaEntry(
            keyHash: XXH3.hash(key.span, seed: 1), version: Version(time: time, node: 0),
            content: .put(EntryCodec.encode(key: key.span, key.span, CacheMetadata())))
    }

    @Test(arguments: [true, false], [UInt64(4), 6])
    func itRemovesOlderEntriesOfItsDatabaseInAnyOrder(comesFirst: Bool, time: UInt64) throws {
        var table = try makeTable()
        let puts = (0...2).map { put(in: $0, at: time) }
        for entry in comesFirst ? [Self.flush] + puts : puts + [Self.flush] {
            _ = table.apply(entry, at: Self.localPartition, now: 0)
        }
        let counts = DatabaseID.allVolatile.prefix(3).map { table.entries(of: $0) }
        #expect(counts == [1, time > 5 ? 1 : 0, 1])
    }

    @Test func aFlushedEntryThatArrivesLateIsNotAskedForAgain() throws {
        var table = try makeTable()
        let late = put(in: 1, at: 4)
        for entry in [Self.flush, late] { _ = table.apply(entry, at: Self.localPartition, now: 0) }
        let held = table.versions(in: late.keyHash...late.keyHash, countMax: 1, at: Self.localPartition)
        #expect(held == [HeldVersion(keyHash: late.keyHash, version: Self.flush.version, isTombstone: true)])
    }
}
