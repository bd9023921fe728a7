import Cluster
import Raft
import Reactor

/// The snapshots that a leader is sending, one part at a time to each member. A pure core.
struct SnapshotTransfers: Sendable {
    struct Transfer: Sendable {
        let member: RaftMember
        /// The offset of the next part. Nil once the last part has been sent.
        var offset: UInt64? = 0
        var last = LogIndex.zero
        var deadline: MonotonicTime
    }

    private(set) var all: [UInt64: Transfer] = [:]
    private var latest: UInt64
    /// After a failure a node gets no snapshot before this time.
    private var pauses: [NodeID: MonotonicTime] = [:]

    private static let partTime = Interval.seconds(30)
    /// The receiver reads the whole file before it answers the last part.
    private static let checkTime = Interval.minutes(10)
    private static let pause = Interval.seconds(1)
    private static let pauseAfterDamage = Interval.minutes(1)

    /// - Parameter seed: random, so that no receipt for an earlier process counts.
    init(seed: UInt64) { latest = seed }

    /// Returns the new transfer's number, or nil if the member already has a transfer or is paused after a failure.
    mutating func begin(for member: RaftMember, at now: MonotonicTime) -> UInt64? {
        guard (pauses[member.id] ?? .zero) <= now, !all.values.contains(where: { $0.member == member }) else {
            return nil
        }
        pauses[member.id] = nil
        latest &+= 1
        all[latest] = Transfer(member: member, deadline: now + Self.partTime)
        return latest
    }

    /// Notes that a part is about to be sent. Returns its receiver, or nil if the transfer has ended.
    mutating func sending(_ part: SnapshotPart, at now: MonotonicTime) -> RaftMember? {
        all[part.transfer]?.offset = part.isLast ? nil : part.offset + UInt64(part.bytes.count)
        all[part.transfer]?.last = part.last.index
        all[part.transfer]?.deadline = now + (part.isLast ? Self.checkTime : Self.partTime)
        return all[part.transfer]?.member
    }

    mutating func end(_ number: UInt64, _ receipt: SnapshotReceipt, at now: MonotonicTime) -> Transfer? {
        guard let transfer = all.removeValue(forKey: number) else { return nil }
        if receipt != .installed {
            pauses[transfer.member.id] = now + (receipt == .damaged ? Self.pauseAfterDamage : Self.pause)
        }
        return transfer
    }
}
