import Cluster
import Reactor
import Replication
import TestSupport
import Testing

struct StallGateTests {
    /// The monotonic clock of a machine that is suspended stands, and one that is set is compared with those of others
    /// (cache rules: stalls, clock skew).
    @Test func suspensionIsAStallAndSoIsAClockThatIsSet() {
        var watch = StallWatch(at: Moment(monotonic: 1_000, wall: 50_000))
        #expect(watch.idle(at: Moment(monotonic: 1_100, wall: 50_100)) == 100)
        #expect(watch.idle(at: Moment(monotonic: 9_100, wall: 50_200)) == 8_000)
        #expect(watch.idle(at: Moment(monotonic: 9_200, wall: 70_200)) == 20_000)
        #expect(watch.idle(at: Moment(monotonic: 9_300, wall: 10_000)) == 60_200)
    }

    static let peers = ["a", "b"].map { NodeID($0)! }

    /// When the gate opens, if it is asked at these times and every 50 ms in between.
    private func opening(_ gate: StallGate, linked: [NodeID] = peers, at times: [MonotonicTime]) -> [MonotonicTime] {
        var gate = gate
        let between = stride(from: 150, to: times.last ?? 0, by: 50)
        return (times + between).sorted().filter { gate.opens(linked: linked, now: $0) }
    }

    /// Cache rule: stalls.
    @Test func trustComesBackWhenEveryLinkedPeerHasAnswered() {
        var gate = StallGate(now: 100)
        gate.answered(by: Self.peers[0], round: gate.round, isSound: true)
        #expect(opening(gate, at: [110, 1_099]) == [])
        gate.answered(by: Self.peers[1], round: gate.round, isSound: false)
        #expect(opening(gate, at: [120, 130]) == [120])
        #expect(!gate.isOpen && gate.deadline == 200)
        let opens = gate.opens(linked: Self.peers, now: 120)
        #expect(opens && gate.isOpen && gate.deadline == nil)
    }

    /// One of them not itself stalled (cache rule: stalls).
    @Test func twoThatStalledTogetherWaitForTheTime() {
        var gate = StallGate(now: 100)
        for peer in Self.peers { gate.answered(by: peer, round: gate.round, isSound: false) }
        #expect(opening(gate, at: [1_099, 1_100]) == [1_100])
    }

    /// Cache rule: stalls.
    @Test func havingNoLinkIsNotBeingAlone() {
        #expect(opening(StallGate(now: 100), linked: [], at: [1_099, 1_100]) == [1_100])
    }

    /// It was suspended, and is short of processor time: its dials take many turns. After a second by the clock it took
    /// itself for the primary still, and answered a read with what had been overwritten.
    @Test func aLoopThatSeldomRunsWaitsForAsMuchAsOthersHearInASecond() {
        var gate = StallGate(now: 0)
        let opened = stride(from: 270, through: 5_400, by: 270).filter { gate.opens(linked: [], now: $0) }
        #expect(opened == [2_700])
    }

    @Test func theOnlyNodeOfARosterTrustsItselfAtOnce() {
        var gate = StallGate(now: 100)
        let opens = gate.opens(linked: [], isAlone: true, now: 100)
        #expect(opens)
    }

    @Test func answersToAnEarlierStallDoNotCount() {
        var gate = StallGate(now: 100)
        let round = gate.round
        gate.stalled(now: 200)
        for peer in Self.peers { gate.answered(by: peer, round: round, isSound: true) }
        #expect(opening(gate, at: [300, 1_199, 1_200]) == [1_200])
    }

    /// However long it waits (cache rule: clock skew).
    @Test(arguments: [[.behind, .behind], [.ahead, .ahead], [.behind]] as [[StallGate.ClockDifference]])
    func nobodyTrustsItselfWhoseClockIsNotThatOfMost(differences: [StallGate.ClockDifference]) {
        var gate = StallGate(now: 100)
        for (peer, difference) in zip(Self.peers, differences) {
            gate.answered(by: peer, round: gate.round, isSound: true, difference)
        }
        #expect(gate.isAstray)
        #expect(opening(gate, linked: Array(Self.peers.prefix(differences.count)), at: [200, 60_000]) == [])
        gate.stalled(now: 60_000)
        for peer in Self.peers { gate.answered(by: peer, round: gate.round, isSound: true) }
        #expect(opening(gate, at: [60_000]) == [60_000])
    }

    @Test(arguments: [[.behind, .none], [.ahead, .none], [.ahead]] as [[StallGate.ClockDifference]])
    func aPeerWithAnotherClockKeepsNobodyFromTrust(differences: [StallGate.ClockDifference]) {
        var gate = StallGate(now: 100)
        for (peer, difference) in zip(Self.peers, differences) {
            gate.answered(by: peer, round: gate.round, isSound: true, difference)
        }
        #expect(opening(gate, linked: Array(Self.peers.prefix(differences.count)), at: [150]) == [150])
    }

    /// However long the question and its answer were under way.
    @Test func aClockIsComparedWithBothEndsOfTheQuestion() {
        typealias Difference = StallGate.ClockDifference
        #expect(Difference(askedAt: 10_000, answer: 9_500, now: 10_001) == .none)
        #expect(Difference(askedAt: 10_000, answer: 9_499, now: 10_001) == .behind)
        #expect(Difference(askedAt: 10_000, answer: 13_500, now: 13_000) == .none)
        #expect(Difference(askedAt: 10_000, answer: 13_501, now: 13_000) == .ahead)
    }

    /// A primary whose clock lagged stamped a request that its coordinator had given up (cache rule: deadlines).
    @Test func aForwardIsNotBegunHalfASecondBeforeItsDeadline() {
        #expect(ForwardDeadline.allows(10_000, now: 9_499, hops: 1))
        #expect(!ForwardDeadline.allows(10_000, now: 9_500, hops: 1))
        // Zero hops: the client's own node, whose machine may have been suspended in the meantime.
        #expect(ForwardDeadline.allows(10_000, now: 9_999, hops: 0))
        #expect(!ForwardDeadline.allows(10_000, now: 10_000, hops: 0))
        // A change that its coordinator may send again when its outcome is forgotten.
        #expect(ForwardDeadline.allowsChange(15_500, now: 10_000))
        #expect(!ForwardDeadline.allowsChange(15_501, now: 10_000))
    }
}
