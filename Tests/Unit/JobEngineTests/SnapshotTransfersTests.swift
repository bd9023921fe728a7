import Cluster
import Raft
import Reactor
import Testing

@testable import JobEngine

struct SnapshotTransfersTests {
    private var transfers = SnapshotTransfers(seed: 0)
    private let member = RaftMember(id: NodeID("n2")!, uid: NodeUID(high: 1, low: 1))
    private let start = MonotonicTime.zero

    init() throws { try #require(transfers.begin(for: member, at: start) == 1) }

    private mutating func send(_ offset: UInt64, isLast: Bool = false, after seconds: UInt64 = 0) -> Bool {
        var part = SnapshotPart()
        (part.transfer, part.offset, part.bytes, part.isLast) = (1, offset, [1, 2, 3], isLast)
        return transfers.sending(part, at: start + .seconds(seconds)) == member
    }

    private mutating func loseLink(to id: NodeID? = nil) -> [UInt64] {
        transfers.handleLinkLost(id ?? member.id, at: start).map(\.offset)
    }

    @Test mutating func aLostLinkRepeatsOnlyThePartThatWasSent() {
        #expect(loseLink() == [])
        #expect(send(0) && transfers.advance(1, past: nil) == 3 && loseLink() == [])
        #expect(send(3) && loseLink(to: NodeID("n3")) == [] && loseLink() == [3])
        #expect(send(3) && transfers.advance(1, past: 3) == 6)
    }

    @Test mutating func twoAcksForOnePartAdvanceOnce() {
        #expect(send(0) && loseLink() == [0] && transfers.advance(1, past: nil) == 3)
        #expect(!send(0) && transfers.advance(1, past: 0) == nil)
        #expect(send(3) && transfers.advance(1, past: 0) == nil && transfers.advance(1, past: nil) == 6)
    }

    @Test(arguments: [false, true]) mutating func aLinkThatStaysLostEndsTheTransferInTime(isLast: Bool) {
        #expect(send(0, isLast: isLast) && loseLink() == [0] && send(0, isLast: isLast, after: 20))
        #expect(transfers.all[1]?.deadline == start + .seconds(30))
    }
}
