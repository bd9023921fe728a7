import Cluster
import Reactor
import Structures

@testable import Replication

/// The messages by which nodes copy the cache and forward requests. Every decoder gets every input.
struct FuzzReplication: FuzzSubject {
    static let name = "replication"
    /// Digests have 256 words.
    static let lengthMax = 2_200

    func run(_ input: [UInt8]) -> Bool {
        let message = roundTrip(input, read: { try ReplicationCodec.decode($0.span) }, write: ReplicationCodec.encode)
        check(message == nil || ReplicationCodec.partition(of: input.span) == message?.partition)
        checkTiling(ReplicationCodec.messages(in: input.span).map { $0.lowerBound - 4..<$0.upperBound }, of: input)
        if let steady = ReplicationCodec.steadyMessage(in: input.span) {
            check(ReplicationCodec.encode(steady.general) == message.map(ReplicationCodec.encode), "\(steady)")
        }
        let lease = ReplicationCodec.readLease(in: input.span)
        check(lease == nil || message == nil && lease.map(Self.encode) == input)
        return [
            message != nil, lease != nil, readsExchange(input),
            roundTrip(input, read: { try RecordMessage(decoding: $0.span) }, write: { $0.encoded() }) != nil,
            roundTrip(input, read: { try StateMessage(decoding: $0.span) }, write: { $0.encoded() }) != nil,
            roundTrip(input, read: { try TagMessage(decoding: $0.span) }, write: { $0.encoded() }) != nil,
        ].contains(true)
    }

    private static func encode(_ lease: ReadLeaseMessage) -> [UInt8] {
        var writer = WireWriter()
        ReplicationCodec.write(lease, to: &writer)
        return writer.bytes
    }

    private func readsExchange(_ input: [UInt8]) -> Bool {
        guard let messages = try? ForwardCodec.decode(input.span) else { return false }
        checkTiling(messages.map(\.range), of: input)
        for message in messages {
            check(message.content.clamped(to: message.range) == message.content, "\(message)")
            guard case .request(let head, let kind) = message.body else { continue }
            var writer = WireWriter()
            ForwardCodec.write(message.number, head, kind, to: &writer) {
                $0.append(raw: Array(input[message.content]))
            }
            check(writer.bytes[...] == input[message.range], "\(message)")
        }
        return true
    }

    /// The ranges follow each other without a gap, and stay within the input.
    private func checkTiling(_ ranges: [Range<Int>], of input: [UInt8]) {
        var end = 0
        for range in ranges {
            check(range.lowerBound == end && range.upperBound <= input.count, "\(ranges)")
            end = range.upperBound
        }
    }
}

// MARK: - Seeds

extension FuzzReplication {
    private static let partition = PartitionID(rawValue: 9)
    private static let copy = CopyID(node: NodeID("a")!, boot: BootID(rawValue: 1))
    private static let record = PartitionRecord(
        primaryEpoch: PrimaryEpoch(rawValue: 7), edit: 3, primary: copy,
        complete: [copy, CopyID(node: NodeID("b")!, boot: BootID(rawValue: 2))], missed: [NodeID("c")!],
        base: RecordVersion(primaryEpoch: PrimaryEpoch(rawValue: 5), primary: copy, edit: 2))

    var seeds: [[UInt8]] {
        let messages = bodies.map {
            ReplicationMessage(partition: Self.partition, primaryEpoch: PrimaryEpoch(rawValue: 7), body: $0)
        }
        let hashes = [UInt64](repeating: 1, count: RecordTable.groupCount)
        let digest = TagDigest(floor: 1, words: Array(repeating: 1, count: TagDigest.groupCount))
        let ask = ReadLeaseMessage.Ask(
            loop: 1, at: Moment(monotonic: MonotonicTime(milliseconds: 2), wall: WallTime(milliseconds: 3)))
        return messages.map(ReplicationCodec.encode) + [
            RecordMessage.told([.init(partition: Self.partition, record: Self.record)]).encoded(),
            RecordMessage.hashes(hashes).encoded(), StateMessage.ask(round: 1, hashes: hashes).encoded(),
            StateMessage.answer(round: 1, isSound: true, time: WallTime(milliseconds: 2)).encoded(),
            TagMessage.ask(round: 1, first: 0, digest).encoded(),
            TagMessage.told(round: 1, TagExcerpt(next: 1, floor: 2, stamps: [TagStamp(tag: 3, time: 4)])).encoded(),
            exchange, Self.encode(.ask(ask)), Self.encode(.grant(ask, loop: 0, loopCount: 2)),
        ]
    }

    private var bodies: [ReplicationMessage.Body] {
        let version = Version(time: 99, node: 4)
        let cachedReply = CachedReply(id: WriteID(high: 1, low: 2), executedAt: WallTime(milliseconds: 3), outcome: [4])
        let long = CachedReply(
            id: cachedReply.id, executedAt: WallTime(milliseconds: 3), outcome: Array(repeating: 4, count: 1_025))
        let contents: [ReplicaEntry.Content] = [
            .put([1]), .drop(.evicted, leavesTombstone: true), .clear, .stub,
            .edit(base: Journal.Base(keyHash: 0, version: version), [1]),
        ]
        let entries = contents.map { ReplicaEntry(keyHash: 0, version: version, content: $0) }
        let records = [ReplicaRecord(entries: entries, cachedReply: cachedReply)]
        let held = [HeldVersion(keyHash: 5, version: version, isTombstone: true)]
        return [
            .record(Self.record), .acknowledge(stream: 1, sequence: 2, pressure: 3), .cachedReplies([cachedReply]),
            .cachedReplies([long]),
            .replicate(.init(stream: 1, first: 2, isStart: true, records: records, maintenance: .forget(through: 3))),
            .replicate(.init(stream: 1, first: 2, isStart: false, records: records, maintenance: nil)),
            .compare(.init(session: 1, mode: .pull, time: 2, floor: 3, root: 4, buckets: Array(0..<256))),
            .versions(.init(session: 1, parts: [.init(from: 4, through: 6, held: held)], root: 2, isVacant: false)),
            .exchange(.init(session: 1, entries: entries, wanted: [2])), .exchanged(session: 1, entries),
            .offer(.init(session: 1, root: 2, time: 3, leavesTombstones: true)), .pull(number: 1, keyHash: 2, start: 3),
            .part(.init(number: 1, version: version, bytes: [2], next: 3)),
            .leaseRequest(number: 1, until: WallTime(milliseconds: 2)),
            .leaseGrant(
                .init(number: 1, until: WallTime(milliseconds: 2), tenure: 3, othersUntil: WallTime(milliseconds: 4))),
        ]
    }

    private var exchange: [UInt8] {
        let number = ForwardNumber(rawValue: 1)
        let head = RequestHead(
            partition: Self.partition, id: WriteID(high: 1, low: 2), issuedAt: WallTime(milliseconds: 3),
            deadline: WallTime(milliseconds: 4), isRead: false, acks: 1,
            hops: 1)
        var writer = WireWriter()
        ForwardCodec.write(number, head, .commands, to: &writer) { $0.append(raw: [1, 2]) }
        ForwardCodec.write(number, .refused(.late), to: &writer)
        ForwardCodec.write(number, .early, to: &writer)
        return writer.bytes
    }
}
