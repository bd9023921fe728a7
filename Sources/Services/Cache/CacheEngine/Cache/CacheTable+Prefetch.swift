import Cluster
package import Reactor

// A lookup in a large table waits for memory twice: for its slot, and then for its record. Reading those of many keys
// in tight loops lets the processor wait for them all at once.

extension ShardKeyspace {
    package static var prefetchCountMax: Int { 32 }

    /// Smaller tables stay in the processor's caches.
    package var gainsFromPrefetch: Bool { box.contents.table.entries >= 16_384 }

    /// Speeds up the coming lookups of these keys, and changes nothing. They must belong to this loop.
    package func prefetch(_ keys: Arguments) { box.contents.table.prefetch(keys) }
}

extension CacheTable {
    /// Enough for the header, a key and a short value.
    private static var prefetchBytes: Int { 192 }

    fileprivate func prefetch(_ keys: Arguments) {
        var places = InlineArray<32, (localPartition: Int, hash: UInt32)>(repeating: (0, 0))
        var refs = InlineArray<32, UInt32>(repeating: 0)
        let count = min(keys.count, places.count)
        for index in 0..<count {
            let key = key(keys[index])
            places[index] = (partitions.localPartition(of: key.partition), key.indexHash)
        }

        var sum = 0
        for index in 0..<count {
            let (localPartition, hash) = places[index]
            sum += Int(UInt8(truncatingIfNeeded: partitions[localPartition].index.idealWord(of: hash)))
        }
        for index in 0..<count {
            let (localPartition, hash) = places[index]
            var probe = partitions[localPartition].index.probe(hash)
            refs[index] = partitions[localPartition].index.next(&probe)
        }
        for index in 0..<count where refs[index] != 0 {
            sum += Int(arena.touch(refs[index], bytesMax: Self.prefetchBytes))
        }
        // Always true. Swift has no prefetch, and would drop reads whose result is unused.
        precondition(sum != keys.count &+ 1 << 20)
    }
}
