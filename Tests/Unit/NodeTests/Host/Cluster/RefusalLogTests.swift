import Cluster
import Reactor
import TestSupport
import Testing

@testable import Host

@Suite struct RefusalLogTests {
    private let peer = NodeID("n2")!
    private let refusal = LinkRejection(reason: .wrongCluster, isByPeer: false, detail: "it belongs to 'b'")

    @Test func aRefusalIsLoggedOnceAndThenOnceAnHour() {
        var log = RefusalLog()
        #expect(log.note(peer, refusal, at: 0) == 0)
        for second in 1...100 {
            #expect(log.note(peer, refusal, at: MonotonicTime(milliseconds: UInt64(second) * 1_000)) == nil)
        }
        #expect(log.note(peer, refusal, at: .zero + RefusalLog.interval) == 100)
        #expect(log.note(peer, refusal, at: .zero + RefusalLog.interval + 1) == nil)
    }

    @Test func refusalsThatTakeTurnsAreStillLoggedOnce() {
        var log = RefusalLog()
        let byPeer = LinkRejection(reason: .wrongCluster, isByPeer: true, detail: "refused")
        let logged = (0..<100).compactMap {
            log.note(peer, $0.milliseconds.isMultiple(of: 2) ? refusal : byPeer, at: $0)
        }
        #expect(logged.count == 2)
    }

    @Test func aRefusalIsLoggedAgainAfterThePeerWasAdmitted() {
        var log = RefusalLog()
        _ = log.note(peer, refusal, at: 0)
        log.forget(peer)
        #expect(log.note(peer, refusal, at: 1) == 0)
    }

    @Test func namesThatAnybodyMayClaimTakeNoMoreThanTheirRoom() {
        var log = RefusalLog()
        let logged = (0..<3 * RefusalLog.kindsMax).compactMap { log.note(NodeID("x\($0)"), refusal, at: 0) }
        #expect(logged.count <= RefusalLog.kindsMax + 1)
    }
}
