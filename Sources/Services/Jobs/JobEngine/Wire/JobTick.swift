package import Cluster
package import Reactor

/// The entry with which a leader advances time: due jobs become ready, leases expire, and old jobs are dropped. It
/// carries every input from the leader's clock and settings, so that all copies do the same (job rule: determinism).
///
///     tick  format 1 | kind 1 | time 8 | leases may end 1 | retention | first queue to clear
package struct JobTick: Hashable, Sendable {
    package var time: WallTime
    package var leasesMayEnd: Bool
    /// The default for queues that have no retention of their own, from this entry on.
    package var retention: JobRetention
    /// The index of the first queue from which to drop old jobs. If nil, none are dropped.
    package var retentionCursor: Int?

    /// Follows the kinds of `JobEntry`.
    static let kind: UInt8 = 9

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 48)
        writer.append(JobEntry.format)
        writer.append(Self.kind)
        writer.append(time)
        writer.append(leasesMayEnd)
        retention.write(to: &writer)
        writer.append(optional: retentionCursor) { $0.append(UInt32($1)) }
        return writer.bytes
    }
}

extension JobTick {
    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        guard try reader.raw(2) == [JobEntry.format, Self.kind] else { throw .invalid }
        time = try reader.time()
        leasesMayEnd = try reader.flag()
        retention = try JobRetention(reading: &reader)
        retentionCursor = try reader.flag() ? Int(try reader.number(UInt32.self)) : nil
        try reader.finish()
    }
}
