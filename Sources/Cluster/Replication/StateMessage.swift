package import Cluster
package import Reactor

/// The question that a node asks its peers after a stall or a start (cache rule: stalls), their answer, and the notice
/// of a drain. Sent in frames of type `state` on the control link. Records that the asker lacks are sent before the
/// answer, in frames of type `records`.
///
///     ask     0 | round 8 | hashes of records 32 x 8
///     answer  1 | round 8 | is sound 1 | time 8
///     leaving 2 | is leaving 1
package enum StateMessage: Hashable, Sendable {
    /// "I have stalled; these are the hashes of my records." `round` numbers the sender's stalls.
    case ask(round: UInt64, hashes: [UInt64])
    /// `isSound` says that the sender trusts its own state. `time` is its clock.
    case answer(round: UInt64, isSound: Bool, time: WallTime)
    /// Whether the sender is draining: it wants to own no partition, and keeps data only until others have it.
    case leaving(Bool)

    package func encoded() -> [UInt8] {
        var writer = WireWriter(capacity: 16)
        switch self {
        case .ask(let round, let hashes):
            precondition(hashes.count == RecordTable.groupCount, "\(hashes.count) hashes")
            writer.append(UInt8(0))
            writer.append(round)
            for hash in hashes { writer.append(hash) }
        case .answer(let round, let isSound, let time):
            writer.append(UInt8(1))
            writer.append(round)
            writer.append(UInt8(isSound ? 1 : 0))
            writer.append(time)
        case .leaving(let isLeaving):
            writer.append(UInt8(2))
            writer.append(UInt8(isLeaving ? 1 : 0))
        }
        return writer.bytes
    }

    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        switch try reader.number(UInt8.self) {
        case 0:
            let round = try reader.number(UInt64.self)
            var hashes: [UInt64] = []
            for _ in 0..<RecordTable.groupCount { hashes.append(try reader.number()) }
            self = .ask(round: round, hashes: hashes)
        case 1: self = .answer(round: try reader.number(), isSound: try reader.flag(), time: try reader.time())
        case 2: self = .leaving(try reader.flag())
        default: throw .invalid
        }
        try reader.finish()
    }
}
