package import Cluster
import Reactor
import Structures

/// Encodes and decodes replication messages. The payload of a frame of type `replication` holds one or more messages,
/// each preceded by its length (4 bytes).
///
///     message     kind 1 | partition 2 | primary epoch 8 | body
///     record      primary epoch 8 | edit 4 | primary | count 1, complete | count 1, missed: ids
///                 | if any is missed: has base 1 | base: primary epoch 8, edit 4, primary
///     copy        id | boot 8
///     replicate   stream 8 | first 8 | is start 1 | maintenance | count 2 | records: count 2, entries
///                 | has cached reply 1 | cached reply
///     maintenance kind 1 | 1: expire through 8, leaves tombstones 1; 2: forget through 8
///     entry       key hash 8 | version: time 8, node 2 | content 1 | put: length 4, bytes;
///                 drop: reason 1, tombstone 1;
///                 clear, stub: nothing; edit: the base's key hash 8 and version 10, length 4, bytes
///     cachedReply id 16 | executed at 8 | touched 8 | length 2, or FFFF and length 4 | outcome
///     leaseRequest
///                 number 8 | until 8
///     leaseGrant  number 8 | until 8 | tenure 8 | others until 8
///     pull        number 8 | key hash 8 | start 8
///     part        number 8 | version 10 | next start 8, or zero | length 4 | bytes
///     compare     session 8 | mode 1 | time 8 | floor 8 | root 8 | cursor 8 | wants cached replies 1
///                 | leaves tombstones 1 | has buckets 1 | buckets 256 x 8
///     versions    session 8 | root 8 | is vacant 1 | count 2 | parts: from 8, through 8, count 2, held
///     held        hash 8 | version 10 | is tombstone 1
///     exchange    session 8 | count 4 | entries | count 4 | key hashes
///     exchanged   session 8 | count 4 | entries
///     offer       session 8 | root 8 | time 8 | leaves tombstones 1
///     acknowledge stream 8 | sequence 8 | pressure 1
///     cachedReplies: count 2 | each a cachedReply
///
/// The body of `equal`, `differs`, `ready` and `dismiss` is one 8-byte number; `gap`, `holding` and `outOfMemory` have
/// none. Numbers are little-endian, and each message has exactly one encoding.
package enum ReplicationCodec {
    enum Kind: UInt8 {
        case record = 0
        case replicate = 1
        case acknowledge = 2
        case gap = 3
        case compare = 4
        case equal = 5
        case differs = 6
        case versions = 7
        case exchange = 8
        case exchanged = 9
        case cachedReplies = 10
        case holding = 11
        case dismiss = 12
        case offer = 13
        case ready = 14
        case outOfMemory = 15
        case pull = 16
        case part = 17
        case leaseRequest = 18
        case leaseGrant = 19
        // 20 to 23 are in `LeaseKind`.
        case voteRequest = 24
        case voteResponse = 25
        case configuration = 26
        case configurationAck = 27
    }

    static let bucketCount = 256
    static let entriesMax = 1 << 15

    package static func encode(_ message: ReplicationMessage) -> [UInt8] {
        var writer = WireWriter(capacity: 128)
        write(message, to: &writer)
        return writer.bytes
    }

    /// Adds a message to the frames for `peer`.
    package static func append(
        _ message: ReplicationMessage, to peer: NodeID, over kind: LinkKind, in outbox: inout PeerOutbox
    ) {
        guard kind == .bulk || message.isAskedForAgain else {
            return outbox.append(to: peer) { $0.append(sized: { write(message, to: &$0) }) }
        }
        outbox.append(
            PeerMessage(.replication, payload(message), to: peer, over: kind, isAskedForAgain: message.isAskedForAgain))
    }

    /// A payload that holds only this message.
    package static func payload(_ message: ReplicationMessage) -> [UInt8] {
        var writer = WireWriter(capacity: 192)
        writer.append(sized: { write(message, to: &$0) })
        return writer.bytes
    }

    /// The byte ranges of the messages in a payload. Bytes after the last whole message are ignored.
    package static func messages(in payload: Span<UInt8>) -> [Range<Int>] {
        var reader = WireReader(payload)
        var messages: [Range<Int>] = []
        messages.reserveCapacity(min(payload.count / 32, 32))
        while let length = try? reader.number(UInt32.self), (try? reader.span(Int(length))) != nil {
            let end = payload.count - reader.remaining
            messages.append(end - Int(length)..<end)
        }
        return messages
    }

    private static func write(_ message: ReplicationMessage, to writer: inout WireWriter) {
        writer.appendNumbers { writeHeader(kind(of: message.body), message.partition, message.primaryEpoch, to: &$0) }
        switch message.body {
        case .record(let record): write(record, to: &writer)
        case .replicate(let batch): write(batch, to: &writer)
        case .acknowledge(let stream, let sequence, let pressure):
            writer.appendNumbers { writeAcknowledgement(stream, sequence, pressure: pressure, to: &$0) }
        case .gap, .holding, .outOfMemory: break
        case .compare(let comparison): write(comparison, to: &writer)
        case .equal(let number), .differs(let number), .dismiss(let number), .ready(let number):
            writer.append(number)
        case .leaseRequest(let number, let until): for word in [number, until.milliseconds] { writer.append(word) }
        case .leaseGrant(let vote):
            for word in [vote.number, vote.until.milliseconds, vote.tenure, vote.othersUntil.milliseconds] {
                writer.append(word)
            }
        case .voteRequest(let termNumber): writer.append(termNumber)
        case .voteResponse(let voteResponse): write(voteResponse, to: &writer)
        case .configuration(let termConfiguration): write(termConfiguration, to: &writer)
        case .configurationAck(let termNumber, let edit):
            writer.append(termNumber)
            writer.append(edit)
        case .pull(let number, let keyHash, let start):
            writer.append(number)
            writer.append(keyHash)
            writer.append(UInt64(start))
        case .part(let part):
            writer.append(part.number)
            writer.append(part.version.time)
            writer.append(part.version.node)
            writer.append(UInt64(part.next ?? 0))
            writer.append(UInt32(part.bytes.count))
            writer.append(raw: part.bytes)
        case .offer(let offer):
            writer.append(offer.session)
            writer.append(offer.root)
            writer.append(offer.time)
            writer.append(offer.leavesTombstones)
        case .versions(let versions): write(versions, to: &writer)
        case .exchange(let exchange):
            writer.append(exchange.session)
            write(exchange.entries, to: &writer)
            writer.append(UInt32(exchange.wanted.count))
            for hash in exchange.wanted { writer.append(hash) }
        case .exchanged(let session, let entries):
            writer.append(session)
            write(entries, to: &writer)
        case .cachedReplies(let cachedReplies):
            writer.append(UInt16(cachedReplies.count))
            for cachedReply in cachedReplies { write(cachedReply, to: &writer) }
        }
    }

    @inline(__always)
    static func writeHeader(
        _ kind: Kind, _ partition: PartitionID, _ primaryEpoch: PrimaryEpoch, to numbers: inout WireNumbers
    ) {
        numbers.append(kind.rawValue)
        numbers.append(partition.rawValue)
        numbers.append(primaryEpoch.rawValue)
    }

    @inline(__always)
    static func writeAcknowledgement(
        _ stream: UInt64, _ sequence: UInt64, pressure: UInt8, to numbers: inout WireNumbers
    ) {
        numbers.append(stream)
        numbers.append(sequence)
        numbers.append(pressure)
    }

    private static func kind(of body: ReplicationMessage.Body) -> Kind {
        switch body {
        case .record: .record
        case .replicate: .replicate
        case .acknowledge: .acknowledge
        case .gap: .gap
        case .compare: .compare
        case .equal: .equal
        case .differs: .differs
        case .versions: .versions
        case .exchange: .exchange
        case .exchanged: .exchanged
        case .cachedReplies: .cachedReplies
        case .holding: .holding
        case .dismiss: .dismiss
        case .offer: .offer
        case .ready: .ready
        case .outOfMemory: .outOfMemory
        case .pull: .pull
        case .part: .part
        case .leaseRequest: .leaseRequest
        case .leaseGrant: .leaseGrant
        case .voteRequest: .voteRequest
        case .voteResponse: .voteResponse
        case .configuration: .configuration
        case .configurationAck: .configurationAck
        }
    }

    static func write(_ record: PartitionRecord, to writer: inout WireWriter) {
        writer.append(record.primaryEpoch.rawValue)
        writer.append(record.edit)
        write(record.primary, to: &writer)
        writer.append(UInt8(record.complete.count))
        for copy in record.complete { write(copy, to: &writer) }
        writer.append(UInt8(record.missed.count))
        for id in record.missed { writer.append(id) }
        guard record.isPartial else { return }
        writer.append(record.base != nil)
        guard let base = record.base else { return }
        writer.append(base.primaryEpoch.rawValue)
        writer.append(base.edit)
        write(base.primary, to: &writer)
    }

    private static func write(_ copy: CopyID, to writer: inout WireWriter) {
        writer.append(copy.node)
        writer.append(copy.boot.rawValue)
    }

    /// A batch up to its records.
    struct BatchHead {
        let stream: UInt64
        let first: UInt64
        var isStart = false
        var maintenance: ReplicationMessage.Maintenance?
        let count: Int
    }

    private static func write(_ batch: ReplicationMessage.Batch, to writer: inout WireWriter) {
        let head = BatchHead(
            stream: batch.stream, first: batch.first, isStart: batch.isStart, maintenance: batch.maintenance,
            count: batch.records.count)
        writer.appendNumbers { write(head, to: &$0) }
        for record in batch.records { write(record, to: &writer) }
    }

    @inline(__always)
    static func write(_ head: BatchHead, to numbers: inout WireNumbers) {
        numbers.append(head.stream)
        numbers.append(head.first)
        numbers.append(head.isStart)
        switch head.maintenance {
        case nil: numbers.append(UInt8(0))
        case .expire(let time, let leavesTombstones):
            numbers.append(UInt8(1))
            numbers.append(time)
            numbers.append(leavesTombstones)
        case .forget(let time):
            numbers.append(UInt8(2))
            numbers.append(time)
        }
        numbers.append(UInt16(head.count))
    }

    static func write(_ record: ReplicaRecord, to writer: inout WireWriter) {
        writer.append(UInt16(record.entries.count))
        for entry in record.entries { write(entry, to: &writer) }
        writer.append(record.cachedReply != nil)
        if let cachedReply = record.cachedReply { write(cachedReply, to: &writer) }
    }

    private static func write(_ entries: [ReplicaEntry], to writer: inout WireWriter) {
        writer.append(UInt32(entries.count))
        for entry in entries { write(entry, to: &writer) }
    }

    static func write(_ entry: ReplicaEntry, to writer: inout WireWriter) {
        writer.appendNumbers {
            $0.append(entry.keyHash)
            $0.append(entry.version.time)
            $0.append(entry.version.node)
            switch entry.content {
            case .put(let bytes):
                $0.append(UInt8(0))
                $0.append(UInt32(bytes.count))
            case .drop(let reason, let leavesTombstone):
                $0.append(UInt8(1))
                $0.append(reason.rawValue)
                $0.append(leavesTombstone)
            case .clear: $0.append(UInt8(2))
            case .edit: $0.append(UInt8(3))
            case .stub: $0.append(UInt8(4))
            }
        }
        if case .put(let bytes) = entry.content { return writer.append(raw: bytes) }
        guard case .edit(let base, let bytes) = entry.content else { return }
        writer.appendNumbers {
            $0.append(base.keyHash)
            $0.append(base.version.time)
            $0.append(base.version.node)
            $0.append(UInt32(bytes.count))
        }
        writer.append(raw: bytes)
    }

    static func write(_ cachedReply: CachedReply, to writer: inout WireWriter) {
        writer.appendNumbers {
            $0.append(cachedReply.id.high)
            $0.append(cachedReply.id.low)
            $0.append(cachedReply.executedAt)
            $0.append(cachedReply.touched.rawValue)
            $0.append(
                cachedReply.outcome.count > CachedReply.outcomeBytesMax ? .max : UInt16(cachedReply.outcome.count))
        }
        if cachedReply.outcome.count > CachedReply.outcomeBytesMax { writer.append(UInt32(cachedReply.outcome.count)) }
        writer.append(raw: cachedReply.outcome)
    }

    private static func write(_ comparison: ReplicationMessage.Comparison, to writer: inout WireWriter) {
        writer.append(comparison.session)
        writer.append(comparison.mode.rawValue)
        writer.append(comparison.time)
        writer.append(comparison.floor)
        writer.append(comparison.root)
        writer.append(comparison.cursor)
        writer.append(comparison.wantsCachedReplies)
        writer.append(comparison.leavesTombstones)
        writer.append(!comparison.buckets.isEmpty)
        for bucket in comparison.buckets { writer.append(bucket) }
    }

    private static func write(_ versions: ReplicationMessage.Versions, to writer: inout WireWriter) {
        writer.append(versions.session)
        writer.append(versions.root)
        writer.append(versions.isVacant)
        writer.append(UInt16(versions.parts.count))
        for part in versions.parts {
            writer.append(part.from)
            writer.append(part.through)
            writer.append(UInt16(part.held.count))
            for held in part.held {
                writer.append(held.keyHash)
                writer.append(held.version.time)
                writer.append(held.version.node)
                writer.append(held.isTombstone)
            }
        }
    }
}
