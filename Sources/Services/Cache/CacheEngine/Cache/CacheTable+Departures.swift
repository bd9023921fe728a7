import Cluster
import Reactor

/// The keys of entries that expired or were evicted. Keyspace events need the keys, and a `CacheChange` has only their
/// hashes.
package struct Departures: Sendable {
    package fileprivate(set) var keys: [(key: [UInt8], isEvicted: Bool)] = []
    fileprivate var byteCount = 0

    /// Once the list holds this many bytes, further keys are left out until `takeDepartures` empties it.
    fileprivate static let bytesMax = 8 << 20
    /// Bytes of bookkeeping for one key.
    fileprivate static let overhead = 48
}

extension CacheTable {
    /// Records an expired or evicted key, but only on the primary. Otherwise every node with a copy would announce it.
    @inline(__always)
    mutating func noteDeparture(of ref: UInt32, isEvicted: Bool, at localPartition: Int) {
        if departures != nil, isOwn(localPartition) { appendDeparture(of: arena.record(ref), isEvicted: isEvicted) }
    }

    private mutating func appendDeparture(of record: CacheRecord, isEvicted: Bool) {
        guard (departures?.byteCount ?? 0) < Departures.bytesMax else { return }
        let key = [UInt8](span: record.key)
        departures?.keys.append((key, isEvicted))
        departures?.byteCount += key.count + Departures.overhead
    }
}

extension ShardKeyspace {
    /// Returns the keys that expired or were evicted since the last call. Recording continues only if `goesOn` is set.
    package func takeDepartures(goesOn: Bool) -> Departures {
        loop.assertInLoop()
        defer { box.contents.table.departures = goesOn ? Departures() : nil }
        return box.contents.table.departures ?? Departures()
    }
}
