package import Cluster
import Reactor

/// The entry that sets back the time of a partition, which a wrong clock has moved ahead (job rule: log time). Only
/// nodes that speak version 4 of the peer protocol know it.
///
///     rewind  format 1 | kind 1 | time 8 | relative since 8
package struct JobRewind: Hashable, Sendable {
    var time: WallTime
    /// Jobs that were enqueued after this time of the partition wait for a duration, not for a date.
    var relativeSince: WallTime

    /// The next kind after `JobTick.kind`.
    static let kind: UInt8 = 10

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 18)
        writer.append(JobEntry.format)
        writer.append(Self.kind)
        writer.append(time)
        writer.append(relativeSince)
        return writer.bytes
    }
}

extension JobRewind {
    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        guard try reader.raw(2) == [JobEntry.format, Self.kind] else { throw .invalid }
        time = try reader.time()
        relativeSince = try reader.time()
        try reader.finish()
    }
}
