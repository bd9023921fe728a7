package import Cluster

/// Names one record of a primary's stream to one follower.
package struct StreamPosition: Hashable, Sendable {
    package let partition: PartitionID
    let primaryEpoch: PrimaryEpoch
    let stream: UInt64
    let sequence: UInt64

    init(partition: PartitionID, primaryEpoch: PrimaryEpoch, stream: UInt64, _ sequence: UInt64) {
        self.partition = partition
        self.primaryEpoch = primaryEpoch
        self.stream = stream
        self.sequence = sequence
    }
}

/// A message that the shortcuts in `PartitionReplica+Steady` may take.
package enum SteadyMessage {
    /// A batch of one record, which neither starts a stream nor carries maintenance.
    case record(ReplicaRecord, StreamPosition)
    case acknowledge(StreamPosition, pressure: UInt8)
}

/// Writes and reads steady messages without building a `ReplicationMessage`, from the same pieces.
extension ReplicationCodec {
    /// A record as all followers get it.
    static func encode(steady record: ReplicaRecord) -> [UInt8] {
        var writer = WireWriter(capacity: record.entries[0].byteCount + 128)
        write(record, to: &writer)
        return writer.bytes
    }

    static func append(record: [UInt8], at position: StreamPosition, to peer: NodeID, in outbox: inout PeerOutbox) {
        outbox.append(to: peer) { writer in
            writer.append(
                sizedNumbers: {
                    writeHeader(.replicate, position.partition, position.primaryEpoch, to: &$0)
                    write(BatchHead(stream: position.stream, first: position.sequence, count: 1), to: &$0)
                }, before: record.span)
        }
    }

    static func append(
        acknowledgementOf position: StreamPosition, pressure: UInt8, to peer: NodeID, in outbox: inout PeerOutbox
    ) {
        outbox.append(to: peer) { writer in
            writer.append(
                sizedNumbers: {
                    writeHeader(.acknowledge, position.partition, position.primaryEpoch, to: &$0)
                    writeAcknowledgement(position.stream, position.sequence, pressure: pressure, to: &$0)
                }, before: Span())
        }
    }

    /// Nil if the bytes are another message, or malformed.
    package static func steadyMessage(in bytes: Span<UInt8>) -> SteadyMessage? {
        var reader = WireReader(bytes)
        guard let message = try? steadyMessage(&reader), reader.remaining == 0 else { return nil }
        return message
    }

    private static func steadyMessage(_ reader: inout WireReader) throws(WireError) -> SteadyMessage? {
        let (kind, partition, primaryEpoch) = try header(&reader)
        if kind == .acknowledge {
            let (stream, sequence, pressure) = try acknowledgement(&reader)
            return .acknowledge(
                .init(partition: partition, primaryEpoch: primaryEpoch, stream: stream, sequence), pressure: pressure)
        }
        guard kind == .replicate else { return nil }
        let head = try batchHead(&reader)
        guard head.count == 1, !head.isStart, head.maintenance == nil else { return nil }
        let position = StreamPosition(partition: partition, primaryEpoch: primaryEpoch, stream: head.stream, head.first)
        return .record(try replicaRecord(&reader), position)
    }
}

extension SteadyMessage {
    /// The same message for the usual way, so that it need not be decoded twice.
    package var general: ReplicationMessage {
        switch self {
        case .record(let record, let position):
            let batch = ReplicationMessage.Batch(
                stream: position.stream, first: position.sequence, isStart: false, records: [record], maintenance: nil)
            return ReplicationMessage(
                partition: position.partition, primaryEpoch: position.primaryEpoch, body: .replicate(batch))
        case .acknowledge(let position, let pressure):
            return ReplicationMessage(
                partition: position.partition, primaryEpoch: position.primaryEpoch,
                body: .acknowledge(stream: position.stream, sequence: position.sequence, pressure: pressure))
        }
    }
}
