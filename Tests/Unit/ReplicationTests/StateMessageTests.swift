import Cluster
import Reactor
import Replication
import TestSupport
import Testing

struct StateMessageTests {
    private static let messages: [StateMessage] = [
        .ask(round: 7, hashes: (0..<UInt64(RecordTable.groupCount)).map { $0 &* .max }),
        .answer(round: .max, isSound: true, time: 5), .answer(round: 0, isSound: false, time: .never),
        .leaving(true), .leaving(false),
    ]

    @Test(arguments: messages) func messagesSurviveTheWay(message: StateMessage) throws {
        let bytes = message.encoded()
        #expect(try StateMessage(decoding: bytes.span) == message)
        #expect(bytes.count <= LinkKind.control.payloadMax)
        for count in bytes.indices {
            let cut = Array(bytes[..<count])
            #expect(throws: WireError.truncated) { try StateMessage(decoding: cut.span) }
        }
        let longer = bytes + [0]
        #expect(throws: WireError.trailing) { try StateMessage(decoding: longer.span) }
    }

    @Test func unknownKindsAndFlagsAreRejected() {
        #expect(throws: WireError.invalid) { try StateMessage(decoding: ([3] as [UInt8]).span) }
        #expect(throws: WireError.invalid) { try StateMessage(decoding: ([2, 2] as [UInt8]).span) }
    }

    /// A relay reads only the partition from a message.
    @Test func messageOfReplicationNamesItsPartition() {
        let message = ReplicationMessage(partition: PartitionID(rawValue: 1_023), primaryEpoch: .none, body: .gap)
        #expect(ReplicationCodec.partition(of: ReplicationCodec.encode(message).span) == message.partition)
        #expect(ReplicationCodec.partition(of: ([0, 0, 4] as [UInt8]).span) == nil)
        #expect(ReplicationCodec.partition(of: ([200, 0, 0] as [UInt8]).span) == nil)
        #expect(ReplicationCodec.partition(of: ([0, 0] as [UInt8]).span) == nil)
    }
}
