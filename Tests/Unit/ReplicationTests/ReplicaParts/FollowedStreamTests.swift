import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct FollowedStreamTests {
    private static func batch(_ first: UInt64, count: Int = 1, isStart: Bool = false) -> ReplicationMessage.Batch {
        let records = Array(repeating: ReplicaRecord(entries: []), count: count)
        return ReplicationMessage.Batch(stream: 1, first: first, isStart: isStart, records: records)
    }

    private static var started: FollowedStream {
        var stream = FollowedStream()
        _ = stream.noteBatch(batch(5, isStart: true), from: PartSamples.a, link: 1)
        return stream
    }

    @Test(
        arguments: [
            (6, PartSamples.a, 1, true), (7, PartSamples.a, 1, false), (6, PartSamples.b, 1, false),
            (6, PartSamples.a, 2, false),
        ] as [(UInt64, CopyID, UInt64, Bool)])
    func aGapAnotherPrimaryOrAnotherLinkBreaksIt(first: UInt64, sender: CopyID, link: UInt64, goesOn: Bool) {
        var stream = Self.started
        let isTaken = stream.noteBatch(Self.batch(first), from: sender, link: link)
        #expect(isTaken == goesOn && stream.source?.last == (goesOn ? 6 : nil))
    }

    @Test func theShortcutLeavesAGapToTheUsualWay() {
        var stream = Self.started
        let areTaken = [7, 6].map { stream.noteNextRecord($0, from: PartSamples.a) }
        #expect(areTaken == [false, true] && stream.source?.last == 6)
    }

    @Test func aCopyIsReadyForTheRoleUntilItGetsEntries() {
        var stream = Self.started
        stream.noteMatchedOffer()
        _ = stream.noteBatch(Self.batch(6, count: 0), from: PartSamples.a, link: 1)
        #expect(stream.source?.isReady == true)
        _ = stream.noteBatch(Self.batch(6), from: PartSamples.a, link: 1)
        #expect(stream.source?.isReady == false)
    }
}
