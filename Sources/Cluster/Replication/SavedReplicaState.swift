package import Cluster

/// How far a copy's contents can be trusted not to bring deleted entries back (cache rule: tombstones). A snapshot
/// saves it with the contents, so that they can be used after a restart.
///
/// Invariant: `confirmedAt` and `floor` never decrease, and `mayBeStale` never comes back on.
package struct SavedReplicaState: Hashable, Sendable {
    /// The last time at which the primary knew of everything in this copy, on the hybrid clock.
    package private(set) var confirmedAt: UInt64
    /// Tombstones up to this time of the hybrid clock have been forgotten.
    package private(set) var floor: UInt64
    /// The process kept running after it saved these contents, and then crashed. Other nodes may have relied on its
    /// later state, and forgotten the tombstones for entries that are still in the snapshot.
    package private(set) var mayBeStale: Bool
    package var memory = TermMemory(past: .presumed)

    package init(confirmedAt: UInt64, floor: UInt64, mayBeStale: Bool = false) {
        self.confirmedAt = confirmedAt
        self.floor = floor
        self.mayBeStale = mayBeStale
    }

    mutating func noteConfirmation(at time: UInt64) { confirmedAt = max(confirmedAt, time) }

    mutating func noteTombstonesForgotten(through time: UInt64) { floor = max(floor, time) }

    /// Stale contents are a last resort, for when all nodes, or all that held the partition, have gone down. Returns
    /// true if they must be dropped: another node is primary, and lists this one as neither missed nor complete.
    mutating func judgeStaleContents(by record: PartitionRecord, own: CopyID) -> Bool {
        guard mayBeStale else { return false }
        mayBeStale = record.primary == own && record.isPartial
        return record.primary != own && !record.missed.contains(own.node) && !record.isComplete(own)
    }
}

/// `confirmedAt` (8), `floor` (8) and `mayBeStale` (1). The `TermMemory` follows only once there is something to
/// remember. A state without one, as in every snapshot of old data, counts as `presumed`.
extension SavedReplicaState {
    package var remembersTerms: Bool { memory != TermMemory(past: .presumed) }

    package func write(to writer: inout WireWriter) {
        writer.append(confirmedAt)
        writer.append(floor)
        writer.append(mayBeStale)
        if remembersTerms { ReplicationCodec.write(memory, to: &writer) }
    }

    /// - Parameter mayBeStale: whether the node ran on after it saved this state. It then confirms no configuration.
    package init(reading bytes: Span<UInt8>, mayBeStale: Bool) throws(WireError) {
        var reader = WireReader(bytes)
        let confirmedAt = try reader.number(UInt64.self)
        let floor = try reader.number(UInt64.self)
        self.init(confirmedAt: confirmedAt, floor: floor, mayBeStale: try reader.flag() || mayBeStale)
        guard reader.remaining > 0 else { return }
        memory = try ReplicationCodec.memory(&reader)
        try reader.finish()
        guard remembersTerms else { throw .invalid }
        if mayBeStale { memory = TermMemory(past: .lost) }
    }
}
