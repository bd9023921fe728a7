import Cluster
import Replication
import Simulator
import Testing

/// The shortcuts for one put send the same bytes, and give the same answers, as the usual way.
struct SteadyWriteTests {
    private let token = WriteToken(rawValue: 77)

    private func put(_ number: UInt64, at moment: Moment) -> ReplicaRecord {
        let version = Version(time: moment.wall.hybrid | number, node: 1)
        let entry = ReplicaEntry(keyHash: 9, version: version, content: .put(Array(repeating: 1, count: 16)))
        let cachedReply = CachedReply(id: WriteID(high: 9, low: number), executedAt: moment.wall, outcome: [0, 0])
        return ReplicaRecord(entries: [entry], cachedReply: cachedReply)
    }

    private func frames(_ directives: [ReplicaDirective]) -> [PeerMessage] {
        var outbox = PeerOutbox(.replication, linkForLong: .control)
        for case .send(let message, let peer, let kind) in directives {
            ReplicationCodec.append(message, to: peer, over: kind, in: &outbox)
        }
        return outbox.drainMessages()
    }

    private func message(in frame: PeerMessage) throws -> SteadyMessage {
        let bytes = Array(frame.payload.dropFirst(4))
        let found = ReplicationCodec.steadyMessage(in: bytes.span)
        let (message, general) = (try #require(found), try ReplicationCodec.decode(bytes.span))
        #expect(message.general == general)
        return message
    }

    @Test func aPutIsStreamedFollowedAndAnsweredAsUsual() throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        let (primary, moment) = (network[0], network.moment(at: network[0]))
        var (usual, outbox) = (primary.replica, PeerOutbox(.replication, linkForLong: .control))
        usual.replicateWrite(put(1, at: moment), token: token, at: moment)
        let expected = frames(usual.flush(&primary.store, at: moment))
        let due = primary.replica.wroteSteadily(put(1, at: moment), token: token, into: &outbox, at: moment)
        let batches = outbox.drainMessages()
        #expect(batches.map(\.payload) == expected.map(\.payload) && batches.count == 2 && due == usual.nextDeadline)

        var ended: [(token: WriteToken, end: WriteEnd)] = []
        for batch in batches {
            #expect(ended.isEmpty)
            let (copy, received) = (network.node(batch.to), try message(in: batch))
            var (twin, store) = (copy.replica, copy.store)
            let expected = frames(twin.handleMessage(received.general, from: primary.copy, &store, at: moment))
            guard case .record(let record, let position) = received else { throw WireError.invalid }
            let times = (0..<2).map { _ in
                copy.replica.followSteadily(
                    record, at: position, from: primary.copy, &copy.store, into: &outbox, at: moment)
            }
            let replies = outbox.drainMessages()
            #expect(times == [record.entries[0].version.time, nil])
            #expect(replies.map(\.payload) == expected.map(\.payload) && copy.store.digestRoot == store.digestRoot)
            guard case .acknowledge(let acknowledged, _) = try message(in: replies[0]) else {
                throw WireError.invalid
            }
            _ = primary.replica.acknowledgedSteadily(acknowledged, by: copy.copy, into: &ended, at: moment)
        }
        #expect(ended.map(\.token) == [token] && ended.map(\.end) == [.held(copies: 3)])
    }

    @Test func aSecondWriteAndAWriteAfterAStallTakeTheUsualWay() throws {
        let network = try ReplicaNetwork.settled()
        let moment = network.moment(at: network[0])
        var (busy, stalled) = (network[0].replica, network[0].replica)
        var outbox = PeerOutbox(.replication, linkForLong: .control)
        _ = stalled.handleStall(at: moment)
        let deadlines = [
            busy.wroteSteadily(put(1, at: moment), token: token, into: &outbox, at: moment),
            busy.wroteSteadily(put(2, at: moment), token: token, into: &outbox, at: moment),
            stalled.wroteSteadily(put(3, at: moment), token: token, into: &outbox, at: moment),
        ]
        #expect(deadlines.map { $0 != nil } == [true, false, false])
        #expect(!busy.knows(WriteID(high: 9, low: 2)) && !stalled.knows(WriteID(high: 9, low: 3)))
    }
}
