package import Cluster

/// Read leases share the frames of replication, so that a grant cannot overtake a copy's removal. The header is one
/// byte.
///
///     ask     asking loop 2 | monotonic time 8 | wall time 8
///     grant   the ask | granting loop 2 | loops 2
extension ReplicationCodec {
    /// Continues the numbers of `Kind`.
    private enum LeaseKind: UInt8 {
        case ask = 20
        case grant = 21
        case primaryAsk = 22
        case primaryGrant = 23
    }

    package static func append(_ message: ReadLeaseMessage, to peer: NodeID, in outbox: inout PeerOutbox) {
        outbox.append(to: peer) { $0.append(sized: { write(message, to: &$0) }) }
    }

    /// Nil if the bytes are another message, or malformed.
    package static func readLease(in bytes: Span<UInt8>) -> ReadLeaseMessage? {
        guard !bytes.isEmpty, let kind = LeaseKind(rawValue: bytes[0]) else { return nil }
        var reader = WireReader(bytes.extracting(droppingFirst: 1))
        guard let message = try? readLease(kind, &reader), reader.remaining == 0 else { return nil }
        return message
    }

    static func write(_ message: ReadLeaseMessage, to writer: inout WireWriter) {
        func begin(_ kind: LeaseKind, _ ask: ReadLeaseMessage.Ask) {
            writer.append(kind.rawValue)
            writer.append(ask.loop)
            writer.append(ask.at.monotonic)
            writer.append(ask.at.wall)
        }
        switch message {
        case .ask(let ask): begin(ask.purpose == .copy ? .ask : .primaryAsk, ask)
        case .grant(let ask, let loop, let loopCount):
            begin(ask.purpose == .copy ? .grant : .primaryGrant, ask)
            writer.append(loop)
            writer.append(loopCount)
        }
    }

    private static func readLease(_ kind: LeaseKind, _ reader: inout WireReader) throws(WireError) -> ReadLeaseMessage {
        let ask = ReadLeaseMessage.Ask(
            loop: try reader.number(), at: Moment(monotonic: try reader.monotonicTime(), wall: try reader.time()),
            purpose: kind == .ask || kind == .grant ? .copy : .primary)
        guard kind == .grant || kind == .primaryGrant else { return .ask(ask) }
        let loop = try reader.number(UInt16.self)
        let loopCount = try reader.number(UInt16.self)
        guard loop < loopCount, loopCount <= PartitionID.count else { throw .invalid }
        return .grant(ask, loop: loop, loopCount: loopCount)
    }
}
