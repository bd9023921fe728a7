import JobEngine
import Testing

struct CloneCheckTests {
    private func verdict(_ peers: [CloneCheck.Standing?], isMarked: Bool = false, hasAutomation: Bool? = true)
        -> CloneCheck.Verdict?
    {
        var check = CloneCheck(.copied)
        return check.reconcile(peers: peers, isMarked: isMarked, hasAutomation: hasAutomation)
    }

    @Test func aSingleNodeIsMarkedOnceItIsKnownToHaveSomethingToPause() {
        #expect(verdict([], hasAutomation: nil) == nil)
        #expect(verdict([], hasAutomation: true) == .markCluster)
        #expect(verdict([], hasAutomation: false) == .accept)
    }

    @Test func aNodeThatHasLostItsPeersHoldsBackWithoutAMark() {
        var check = CloneCheck(.copied, hadPeers: true)
        #expect(check.reconcile(peers: [], isMarked: false, hasAutomation: true) == nil && check.standing == .copied)
        #expect(check.reconcile(peers: [.own, nil], isMarked: false, hasAutomation: true) == .accept)
    }

    @Test func oneNodeThatHasNotMovedVouchesForAllOthers() {
        #expect(verdict([.own, nil]) == .accept)
        #expect(verdict([.own, .copied]) == .accept)
    }

    @Test func aMajorityOfCopiesMarksTheClusterAndAMinorityWaits() {
        #expect(verdict([nil]) == nil && verdict([nil, nil]) == nil && verdict([.unsure, nil]) == nil)
        #expect(verdict([.copied, nil, nil, nil], hasAutomation: false) == nil)
        #expect(verdict([.copied], hasAutomation: false) == .markCluster)
        #expect(verdict([.copied, nil]) == .markCluster)
        #expect(verdict([.unsure, .unsure]) == .markCluster)
    }

    @Test func aMarkIsSetOnceAndTheNodeHoldsBackUntilItIsStored() {
        var check = CloneCheck(.copied)
        #expect(check.reconcile(peers: [], isMarked: false, hasAutomation: true) == .markCluster)
        #expect(check.reconcile(peers: [], isMarked: true, hasAutomation: true) == nil && check.standing == .copied)
        #expect(verdict([nil, nil], isMarked: true) == .accept)
    }

    @Test(
        arguments: [
            ([], true), ([.unsure, .unsure], true), ([.own, nil], true), ([.unsure, nil], false),
            ([.unsure, .copied], false),
        ] as [([CloneCheck.Standing?], Bool)])
    func aNewDirectoryVouchesOnlyOnceItHasSeenTheOriginal(peers: [CloneCheck.Standing?], vouches: Bool) {
        var check = CloneCheck(.unsure)
        #expect(check.reconcile(peers: peers, isMarked: false, hasAutomation: true) == nil)
        #expect((check.standing == .own) == vouches)
    }
}
