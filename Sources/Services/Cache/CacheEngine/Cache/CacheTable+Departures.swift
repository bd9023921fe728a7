import Cluster
import Reactor

extension CacheTable {
    /// Records an expired or evicted key, but only on the primary. Otherwise every node with a copy would announce it.
    @inline(__always)
    mutating func noteDeparture(of ref: UInt32, isEvicted: Bool, at localPartition: Int) {
        guard pending.notesDepartures, isOwn(localPartition) else { return }
        let record = arena.record(ref)
        pending.noteDeparture(of: record.key, isEvicted: isEvicted)
    }
}

extension ShardKeyspace {
    /// Returns the keys that expired or were evicted since the last call. Recording continues only if `goesOn` is set.
    package func takeDepartures(goesOn: Bool) -> Departures {
        loop.assertInLoop()
        return box.contents.table.pending.takeDepartures(goesOn: goesOn)
    }
}
