import Cluster
import Raft
import Reactor

/// The snapshots that a leader is sending, one part at a time to each member. A pure core.
struct SnapshotTransfers: Sendable {
    struct Transfer: Sendable {
        let member: RaftMember
        /// The offset of the part that is being read or has been sent.
        var offset: UInt64 = 0
        /// Nil until that part has been sent.
        var sent: (count: Int, isLast: Bool)?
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

    /// - Parameter seed: random, so that no ack for an earlier process counts.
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

    /// Notes that a part is about to be sent. Returns its receiver, or nil if the part is no longer wanted.
    mutating func sending(_ part: SnapshotPart, at now: MonotonicTime) -> RaftMember? {
        guard var transfer = all[part.transfer], transfer.offset == part.offset else { return nil }
        // A repeat gets no more time, or a link that never carries a whole part would keep the file frozen.
        if transfer.sent == nil { transfer.deadline = now + (part.isLast ? Self.checkTime : Self.partTime) }
        transfer.sent = (part.bytes.count, part.isLast)
        transfer.last = part.last.index
        all[part.transfer] = transfer
        return transfer.member
    }

    /// The receiver has stored the part that was sent, or else the one at `offset`. Returns the offset to read next.
    mutating func advance(_ number: UInt64, past offset: UInt64?) -> UInt64? {
        guard let transfer = all[number], let sent = transfer.sent, !sent.isLast,
            offset ?? transfer.offset == transfer.offset
        else { return nil }
        all[number]?.offset += UInt64(sent.count)
        all[number]?.sent = nil
        return all[number]?.offset
    }

    /// Returns the parts to send again, since they or their acks may have been lost.
    mutating func handleLinkLost(_ node: NodeID, at now: MonotonicTime) -> [(number: UInt64, offset: UInt64)] {
        all.filter { $0.value.member.id == node && $0.value.sent != nil }.map { number, transfer in
            all[number]?.deadline = min(transfer.deadline, now + Self.partTime)
            return (number, transfer.offset)
        }
    }

    mutating func end(_ number: UInt64, _ ack: SnapshotAck, at now: MonotonicTime) -> Transfer? {
        guard let transfer = all.removeValue(forKey: number) else { return nil }
        if ack != .installed {
            pauses[transfer.member.id] = now + (ack == .damaged ? Self.pauseAfterDamage : Self.pause)
        }
        return transfer
    }
}
