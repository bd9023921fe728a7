package import Cluster
import Reactor
import Structures

extension ReplicationCodec {
    /// Reads only the partition, for a caller that routes a message without decoding it. Nil if the header is invalid.
    package static func partition(of bytes: Span<UInt8>) -> PartitionID? {
        var reader = WireReader(bytes)
        guard (try? reader.word(Kind.self)) != nil else { return nil }
        return try? partition(&reader)
    }

    package static func decode(_ bytes: Span<UInt8>) throws(WireError) -> ReplicationMessage {
        var reader = WireReader(bytes)
        let (kind, partition, primaryEpoch) = try header(&reader)
        let body: ReplicationMessage.Body
        switch kind {
        case .record: body = .record(try record(&reader))
        case .replicate: body = .replicate(try batch(&reader))
        case .acknowledge:
            let (stream, sequence, pressure) = try acknowledgement(&reader)
            body = .acknowledge(stream: stream, sequence: sequence, pressure: pressure)
        case .gap: body = .gap
        case .compare: body = .compare(try comparison(&reader))
        case .equal: body = .equal(session: try reader.number())
        case .differs: body = .differs(session: try reader.number())
        case .versions: body = .versions(try versions(&reader))
        case .exchange:
            let session = try reader.number(UInt64.self)
            let entries = try entries(&reader)
            let count = try count(&reader, UInt32.self, max: ReplicationMessage.Exchange.wantedMax)
            var wanted: [UInt64] = []
            for _ in 0..<count { wanted.append(try reader.number()) }
            body = .exchange(.init(session: session, entries: entries, wanted: wanted))
        case .exchanged:
            let session = try reader.number(UInt64.self)
            body = .exchanged(session: session, try entries(&reader))
        case .cachedReplies:
            let count = try count(&reader, UInt16.self, max: ReplicationLimits.cachedRepliesPerMessage)
            var cachedReplies: [CachedReply] = []
            for _ in 0..<count { cachedReplies.append(try cachedReply(&reader)) }
            body = .cachedReplies(cachedReplies)
        case .holding: body = .holding
        case .dismiss: body = .dismiss(root: try reader.number())
        case .offer:
            body = .offer(
                .init(
                    session: try reader.number(), root: try reader.number(), time: try reader.number(),
                    leavesTombstones: try reader.flag()))
        case .ready: body = .ready(session: try reader.number())
        case .outOfMemory: body = .outOfMemory
        case .pull: body = .pull(number: try reader.number(), keyHash: try reader.number(), start: try start(&reader))
        case .part:
            let number = try reader.number(UInt64.self)
            let version = try version(&reader)
            let next = try start(&reader)
            let bytes = try reader.raw(Int(try reader.number(UInt32.self)))
            body = .part(.init(number: number, version: version, bytes: bytes, next: next > 0 ? next : nil))
        case .leaseRequest: body = .leaseRequest(number: try reader.number(), until: try reader.time())
        case .leaseGrant: body = .leaseGrant(try vote(&reader))
        case .voteRequest: body = .voteRequest(termNumber: try termNumber(&reader))
        case .voteResponse: body = .voteResponse(try voteResponse(&reader))
        case .configuration: body = .configuration(try termConfiguration(&reader))
        case .configurationAck: body = .configurationAck(termNumber: try reader.number(), edit: try reader.number())
        }
        try reader.finish()
        return ReplicationMessage(partition: partition, primaryEpoch: primaryEpoch, body: body)
    }

    static func header(_ reader: inout WireReader) throws(WireError) -> (Kind, PartitionID, PrimaryEpoch) {
        (try reader.word(Kind.self), try partition(&reader), try primaryEpoch(&reader))
    }

    static func acknowledgement(
        _ reader: inout WireReader
    ) throws(WireError) -> (stream: UInt64, sequence: UInt64, pressure: UInt8) {
        (try reader.number(), try reader.number(), try reader.number())
    }

    static func partition(_ reader: inout WireReader) throws(WireError) -> PartitionID {
        let number = try reader.number(UInt16.self)
        guard number < PartitionID.count else { throw .invalid }
        return PartitionID(rawValue: number)
    }

    private static func vote(_ reader: inout WireReader) throws(WireError) -> ReplicationMessage.StructureLeaseGrant {
        let vote = ReplicationMessage.StructureLeaseGrant(
            number: try reader.number(), until: try reader.time(), tenure: try reader.number(),
            othersUntil: try reader.time())
        guard vote.until < .hybridEnd, vote.othersUntil < .hybridEnd else { throw .invalid }
        return vote
    }

    private static func start(_ reader: inout WireReader) throws(WireError) -> Int {
        guard let start = Int(exactly: try reader.number(UInt64.self)) else { throw .invalid }
        return start
    }

    private static func primaryEpoch(_ reader: inout WireReader) throws(WireError) -> PrimaryEpoch {
        let primaryEpoch = PrimaryEpoch(rawValue: try reader.number())
        guard primaryEpoch <= .highest else { throw .invalid }
        return primaryEpoch
    }

    private static func count<Number: FixedWidthInteger & UnsignedInteger>(
        _ reader: inout WireReader, _ type: Number.Type, max: Int
    ) throws(WireError) -> Int {
        let count = Int(try reader.number(type))
        guard count <= max else { throw .tooLong }
        return count
    }

    /// Accepts only records that the encoder can produce: sorted lists, with the primary among the complete copies.
    static func record(_ reader: inout WireReader) throws(WireError) -> PartitionRecord {
        let primaryEpoch = try primaryEpoch(&reader)
        let edit = try reader.number(UInt32.self)
        let primary = try copy(&reader)
        var complete: [CopyID] = []
        for _ in 0..<Int(try reader.number(UInt8.self)) {
            let next = try copy(&reader)
            guard complete.last.map({ $0 < next }) ?? true else { throw .invalid }
            complete.append(next)
        }
        var missed: [NodeID] = []
        for _ in 0..<Int(try reader.number(UInt8.self)) {
            let next = try reader.nodeID()
            guard missed.last.map({ $0 < next }) ?? true else { throw .invalid }
            missed.append(next)
        }
        var base: RecordVersion?
        if !missed.isEmpty, try reader.flag() {
            let primaryEpoch = try Self.primaryEpoch(&reader)
            let edit = try reader.number(UInt32.self)
            base = RecordVersion(primaryEpoch: primaryEpoch, primary: try copy(&reader), edit: edit)
        }
        guard primaryEpoch > .none, edit <= PartitionRecord.editMax, complete.contains(primary),
            base.map({ $0.primaryEpoch < primaryEpoch }) ?? true
        else { throw .invalid }
        return PartitionRecord(
            primaryEpoch: primaryEpoch, edit: edit, primary: primary, complete: complete, missed: missed, base: base)
    }

    private static func copy(_ reader: inout WireReader) throws(WireError) -> CopyID {
        let node = try reader.nodeID()
        return CopyID(node: node, boot: BootID(rawValue: try reader.number()))
    }

    private static func batch(_ reader: inout WireReader) throws(WireError) -> ReplicationMessage.Batch {
        let head = try batchHead(&reader)
        var records: [ReplicaRecord] = []
        records.reserveCapacity(head.count)
        for _ in 0..<head.count { records.append(try replicaRecord(&reader)) }
        return .init(
            stream: head.stream, first: head.first, isStart: head.isStart, records: records,
            maintenance: head.maintenance)
    }

    static func batchHead(_ reader: inout WireReader) throws(WireError) -> BatchHead {
        let stream = try reader.number(UInt64.self)
        let first = try reader.number(UInt64.self)
        let isStart = try reader.flag()
        let maintenance = try maintenance(&reader)
        let count = try count(&reader, UInt16.self, max: ReplicationMessage.Batch.recordsMax)
        guard first > 0, first <= UInt64.max / 2 else { throw .invalid }
        return BatchHead(stream: stream, first: first, isStart: isStart, maintenance: maintenance, count: count)
    }

    static func replicaRecord(_ reader: inout WireReader) throws(WireError) -> ReplicaRecord {
        let count = try count(&reader, UInt16.self, max: ReplicaRecord.entriesMax)
        // A literal is cheaper than an array that grows.
        var entries = count > 0 ? [try entry(&reader)] : []
        while entries.count < count { entries.append(try entry(&reader)) }
        return ReplicaRecord(entries: entries, cachedReply: try reader.flag() ? try cachedReply(&reader) : nil)
    }

    private static func maintenance(_ reader: inout WireReader) throws(WireError) -> ReplicationMessage.Maintenance? {
        switch try reader.number(UInt8.self) {
        case 0: nil
        case 1: .expire(through: try reader.time(), leavesTombstones: try reader.flag())
        case 2: .forget(through: try reader.number())
        default: throw .invalid
        }
    }

    private static func entries(_ reader: inout WireReader) throws(WireError) -> [ReplicaEntry] {
        let count = try count(&reader, UInt32.self, max: entriesMax)
        var entries: [ReplicaEntry] = []
        for _ in 0..<count { entries.append(try entry(&reader)) }
        return entries
    }

    static func entry(_ reader: inout WireReader) throws(WireError) -> ReplicaEntry {
        let keyHash = try reader.number(UInt64.self)
        let version = try version(&reader)
        let content: ReplicaEntry.Content
        switch try reader.number(UInt8.self) {
        case 0:
            let length = Int(try reader.number(UInt32.self))
            content = .put(try reader.raw(length))
        case 1:
            let reason = try reader.word(DropReason.self)
            content = .drop(reason, leavesTombstone: try reader.flag())
        case 2 where keyHash == 0: content = .clear
        case 3:
            let base = Journal.Base(keyHash: try reader.number(), version: try Self.version(&reader))
            content = .edit(base: base, try reader.raw(Int(try reader.number(UInt32.self))))
        case 4: content = .stub
        default: throw .invalid
        }
        return ReplicaEntry(keyHash: keyHash, version: version, content: content)
    }

    private static func version(_ reader: inout WireReader) throws(WireError) -> Version {
        let time = try reader.number(UInt64.self)
        return Version(time: time, node: try reader.number())
    }

    static func cachedReply(_ reader: inout WireReader) throws(WireError) -> CachedReply {
        let high = try reader.number(UInt64.self)
        let id = WriteID(high: high, low: try reader.number())
        let executedAt = try reader.time()
        guard executedAt < .hybridEnd else { throw .invalid }
        let touched = TouchedKey(rawValue: try reader.number())
        var length = Int(try reader.number(UInt16.self))
        if length == UInt16.max {
            length = try count(&reader, UInt32.self, max: CachedReply.longOutcomeBytesMax)
            guard length > CachedReply.outcomeBytesMax else { throw .invalid }
        } else if length > CachedReply.outcomeBytesMax {
            throw .tooLong
        }
        let bytes = try reader.span(length)
        let outcome = length == 2 && bytes[0] == 0 && bytes[1] == 0 ? CachedReply.okOutcome : [UInt8](span: bytes)
        return CachedReply(id: id, executedAt: executedAt, outcome: outcome, touched: touched)
    }

    private static func comparison(_ reader: inout WireReader) throws(WireError) -> ReplicationMessage.Comparison {
        let session = try reader.number(UInt64.self)
        var comparison = ReplicationMessage.Comparison(
            session: session, mode: try reader.word(), time: try reader.number(), floor: try reader.number(),
            root: try reader.number(), cursor: try reader.number(), wantsCachedReplies: try reader.flag(),
            leavesTombstones: try reader.flag())
        if try reader.flag() {
            for _ in 0..<bucketCount { comparison.buckets.append(try reader.number()) }
        }
        return comparison
    }

    private static func versions(_ reader: inout WireReader) throws(WireError) -> ReplicationMessage.Versions {
        let session = try reader.number(UInt64.self)
        let root = try reader.number(UInt64.self)
        let isVacant = try reader.flag()
        let count = try count(&reader, UInt16.self, max: ReplicationMessage.Versions.partsMax)
        var parts: [ReplicationMessage.Versions.Part] = []
        for _ in 0..<count {
            let from = try reader.number(UInt64.self)
            let through = try reader.number(UInt64.self)
            guard from <= through else { throw .invalid }
            let size = try Self.count(&reader, UInt16.self, max: ReplicationMessage.Versions.heldMax)
            var held: [HeldVersion] = []
            for _ in 0..<size {
                let keyHash = try reader.number(UInt64.self)
                let version = try version(&reader)
                guard (from...through).contains(keyHash), held.last.map({ $0.keyHash < keyHash }) ?? true else {
                    throw .invalid
                }
                held.append(HeldVersion(keyHash: keyHash, version: version, isTombstone: try reader.flag()))
            }
            parts.append(.init(from: from, through: through, held: held))
        }
        return .init(session: session, parts: parts, root: root, isVacant: isVacant)
    }
}
