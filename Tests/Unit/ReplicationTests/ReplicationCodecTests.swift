import Cluster
import Structures
import TestSupport
import Testing

@testable import Replication

struct ReplicationCodecTests {
    static let copy = CopyID(node: NodeID("node-1")!, boot: BootID(rawValue: 1 << 40))
    static let record = PartitionRecord(
        primaryEpoch: PrimaryEpoch(rawValue: 7), edit: 3, primary: copy,
        complete: [copy, CopyID(node: NodeID("b")!, boot: BootID(rawValue: 2))], missed: [NodeID("z")!, NodeID("c")!],
        base: RecordVersion(primaryEpoch: PrimaryEpoch(rawValue: 5), primary: copy, edit: 2))
    static let cachedReply = CachedReply(
        id: WriteID(high: 1, low: .max), executedAt: 77, outcome: [1, 2, 3], touched: .init(rawValue: 4))
    static let put = ReplicaEntry(
        keyHash: 1 << 63, version: Version(time: 99, node: 4), content: .put(Array("value".utf8)))
    static let drop = ReplicaEntry(
        keyHash: 5, version: Version(time: 100, node: 1), content: .drop(.evicted, leavesTombstone: false))
    static let edit = ReplicaEntry(
        keyHash: 5, version: drop.version, content: .edit(base: Journal.Base(keyHash: 6, version: put.version), [1]))
    static let stub = ReplicaEntry(keyHash: 6, version: drop.version, content: .stub)
    static let clear = ReplicaEntry.clear(through: Version(time: 101, node: 2))

    static let bodies: [ReplicationMessage.Body] = [
        .record(record),
        .record(.init(primaryEpoch: .highest, primary: copy, complete: [copy])),
        .record(
            .init(primaryEpoch: PrimaryEpoch(rawValue: 1), primary: copy, complete: [copy], missed: [NodeID("b")!])),
        .replicate(
            .init(
                stream: 3, first: 9, isStart: true,
                records: [.init(entries: [put, drop, clear], cachedReply: cachedReply), .init(entries: [])],
                maintenance: .forget(through: 8))),
        .replicate(
            .init(
                stream: 3, first: 9, isStart: false, records: [],
                maintenance: .expire(through: 9, leavesTombstones: true))
        ),
        .acknowledge(stream: 3, sequence: 10, pressure: 101), .gap,
        .compare(.init(session: 1, mode: .pull, time: 2, floor: 3, root: 4, cursor: 5, wantsCachedReplies: true)),
        .compare(.init(session: 1, mode: .equalise, time: 2, floor: 3, root: 4, buckets: Array(0..<256))),
        .equal(session: 3), .differs(session: 4),
        .versions(
            .init(
                session: 5,
                parts: [
                    .init(from: 4, through: 6, held: [.init(keyHash: 5, version: drop.version, isTombstone: true)])
                ],
                root: 6, isVacant: false)),
        .exchange(.init(session: 6, entries: [put], wanted: [1, 2])), .exchanged(session: 7, [drop, put]),
        .cachedReplies([cachedReply, cachedReply]), .holding, .dismiss(root: 8),
        .offer(.init(session: 1, root: 2, time: 3, leavesTombstones: true)),
        .voteRequest(termNumber: 3), .configurationAck(termNumber: 3, edit: 4), .configuration(termConfiguration),
        .voteResponse(voteResponse),
        .ready(session: 9), .outOfMemory, .pull(number: 1, keyHash: 2, start: 3), .leaseRequest(number: 4, until: 5),
        .part(.init(number: 1, version: put.version, bytes: [1, 2], next: 7)),
        .leaseGrant(.init(number: 4, until: 5, tenure: 6, othersUntil: 7)), .exchanged(session: 7, [edit, stub]),
        .cachedReplies([CachedReply(id: cachedReply.id, executedAt: 1, outcome: Array(repeating: 2, count: 1_025))]),
    ]

    private static let termConfiguration = TermConfiguration(
        termNumber: 3, edit: 4, complete: [NodeID("a")!], voters: [NodeID("a")!, NodeID("b")!],
        hiddenThrough: put.version)

    private static var voteResponse: VoteResponse {
        var voteResponse = VoteResponse(termNumber: 5, memory: TermMemory(past: .kept))
        (voteResponse.memory.termConfiguration, voteResponse.memory.promised, voteResponse.isFromThisRun) = (
            termConfiguration, 3, true
        )
        (voteResponse.floor, voteResponse.newestTime) = (6, 7)
        (voteResponse.leaseHolders, voteResponse.leasesEndIn) = ([NodeID("b")!], 400)
        return voteResponse
    }

    static let messages = bodies.map {
        ReplicationMessage(partition: PartitionID(rawValue: 1_023), primaryEpoch: PrimaryEpoch(rawValue: 7), body: $0)
    }

    /// All of them, of the buckets of a comparison some.
    private func offsets(in bytes: [UInt8]) -> [Int] { bytes.indices.filter { $0 < 256 || $0 % 8 == 0 } }

    @Test(arguments: messages) func messageIsReadAsItWasWritten(_ message: ReplicationMessage) throws {
        #expect(try ReplicationCodec.decode(ReplicationCodec.encode(message).span) == message)
    }

    @Test func messagesOfAPayloadAreReadInTheirOrder() throws {
        let payload = Self.messages.flatMap(ReplicationCodec.payload)
        let ranges = ReplicationCodec.messages(in: payload.span)
        #expect(try ranges.map { try ReplicationCodec.decode(payload.span.extracting($0)) } == Self.messages)
        let cut = payload.dropLast()
        #expect(ReplicationCodec.messages(in: Array(cut).span) == ranges.dropLast())
        #expect(ReplicationCodec.messages(in: [255, 255, 255, 255, 1].span).isEmpty)
    }

    @Test(arguments: messages) func everyPrefixOfAMessageIsRefused(_ message: ReplicationMessage) {
        let bytes = ReplicationCodec.encode(message)
        for length in offsets(in: bytes) {
            #expect(throws: WireError.self) { try ReplicationCodec.decode(Array(bytes.prefix(length)).span) }
        }
    }

    @Test(arguments: messages) func alteredBytesThatDecodeAreEncodedIdentically(_ message: ReplicationMessage) {
        let bytes = ReplicationCodec.encode(message)
        var random = SeededRandom(seed: UInt64(bytes.count))
        for index in offsets(in: bytes) {
            var altered = bytes
            altered[index] = UInt8.random(in: 0...255, using: &random)
            guard let read = try? ReplicationCodec.decode(altered.span) else { continue }
            #expect(ReplicationCodec.encode(read) == altered)
        }
    }

    @Test func aRecordWhosePrimaryIsNotCompleteIsRefused() {
        var bytes = ReplicationCodec.encode(Self.messages[0])
        // kind 1, partition 2, primary epoch 8; primary epoch 8, edit 4; then the primary's id of six letters.
        bytes[11 + 12 + 1] = UInt8(ascii: "m")
        #expect(throws: WireError.invalid) { try ReplicationCodec.decode(bytes.span) }
    }

    @Test func partitionsAndPrimaryEpochsOutOfRangeAreRefused() {
        let message = ReplicationMessage(partition: PartitionID(rawValue: 0), primaryEpoch: .none, body: .gap)
        for (index, value) in [(2, UInt8(4)), (10, 0xff)] {
            var bytes = ReplicationCodec.encode(message)
            bytes[index] = value
            #expect(throws: WireError.invalid) { try ReplicationCodec.decode(bytes.span) }
        }
    }
}
