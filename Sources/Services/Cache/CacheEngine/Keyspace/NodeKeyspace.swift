package import Cluster
package import Reactor

/// Gives direct access to the entries of all loops, without copying them. Use it only while a `LoopBarrier` has stopped
/// the other loops.
package final class NodeKeyspace: ForwardingKeyspace {
    private let cache: CacheDirectory
    /// The keyspace of each loop, in loop order.
    package let parts: [ShardKeyspace]
    /// The latest of the loops' clocks, so that no loop sees a new deadline as already past.
    package let now: UInt64
    /// The nesting depth of scripts and transactions. While it is above zero, all tables share one `WriteBatch`.
    private var batchDepth = 0

    package init(_ cache: CacheDirectory, parts: [ShardKeyspace]) {
        self.cache = cache
        self.parts = parts
        now = parts.reduce(0) { max($0, $1.now) }
    }

    package var valueMax: Int { cache.account.valueMax }
    package var budget: Int { cache.account.budget }

    package var isInPlace: Bool { true }

    package var batch: WriteBatch { parts[0].batch }

    package func beginBatch(in database: DatabaseID) {
        let batch = batch
        for part in parts { part.box.contents.table.batch = batch }
        parts[database.partition.map { cache.loopIndex(of: $0) } ?? 0].beginBatch(in: database)
        batchDepth += 1
    }

    package func endBatch() {
        batch.end()
        batchDepth -= 1
        if batchDepth == 0 { for part in parts { part.box.contents.table.batch = WriteBatch() } }
    }

    package func keyspace(of key: Span<UInt8>) -> any Keyspace { parts[cache.loopIndex(of: key)] }

    package func putPairs(of words: Arguments) throws(CacheError) {
        var shares = parts.map { _ in ArgumentList() }
        for loop in shares.indices { shares[loop].append(word: 0, of: words) }
        for index in stride(from: 1, to: words.count, by: 2) {
            let loop = cache.loopIndex(of: words[index])
            shares[loop].append(word: index, of: words)
            shares[loop].append(word: index + 1, of: words)
        }
        var room = 0
        defer { cache.account.release(room) }
        for (part, share) in zip(parts, shares) where share.count > 1 {
            room += try part.box.contents.table.reserveRoom(forPairsOf: share.arguments, now: now)
        }
        for index in stride(from: 1, to: words.count, by: 2) {
            let part = parts[cache.loopIndex(of: words[index])]
            try part.withReservedRoom { () throws(CacheError) in try part.put(words[index], words.value(index + 1)) }
        }
    }
}
