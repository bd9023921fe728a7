package import Cluster
import Reactor
import Replication

/// Turns entries of a cache into the first base of a durable database's log. A pure core.
package struct MovedBase {
    private var lane = DurableRecordWriter()
    private let epoch: UInt64
    private let start: UInt64
    private var next: UInt64
    private let seed: PlacementSeed
    private let version: Version
    package private(set) var size = DurableSize()

    /// - Parameters:
    ///   - claimed: the log's answer to the claim.
    ///   - version: of all entries. Order decides in a log, so they need no versions of their own.
    package init(after claimed: DurableLogState, seed: PlacementSeed, version: Version) {
        epoch = claimed.epoch
        start = claimed.last + 1
        next = start
        self.seed = seed
        self.version = version
    }

    package var hasWholeChunk: Bool { lane.untaken >= DurableChunk.bytesMax }

    /// Adds an encoded entry, or one part of a long structure.
    package mutating func add(_ entry: [UInt8]) {
        let bytes = EntryCodec.madeDurable(entry)
        guard let parts = try? EntryCodec.Parts(bytes.span) else { preconditionFailure("an entry does not decode") }
        let keyHash = CacheKey.unreserved(XXH3.hash(parts.key, seed: seed.rawValue))
        lane.add([ReplicaEntry(keyHash: keyHash, version: version, content: .put(bytes))])
    }

    package mutating func count(keys: Int, bytes: Int) {
        size.keys += keys
        size.bytes += bytes
    }

    /// With `isLast`, the append seals the base, so no whole chunk may be left.
    package mutating func takeAppend(isLast: Bool = false) -> DurableAppend {
        var append = DurableAppend(epoch: epoch, number: next)
        next += 1
        append.base = lane.takeChunk(max: DurableChunk.bytesMax)
        guard isLast else { return append }
        precondition(lane.untaken == 0, "\(lane.untaken) bytes are left")
        append.seals = start
        append.size = DurableSize(keys: size.keys, bytes: size.bytes - size.keys * MemoryLimits.neverEvictedIndexBytes)
        return append
    }
}
