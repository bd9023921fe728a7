import TestSupport
import Testing

@testable import Cluster

struct SnapshotHoldTests {
    private func event(_ id: String, _ state: MemberState, _ cause: MemberEvent.Cause = .evidence) -> MemberEvent {
        MemberEvent(
            id: NodeID(id)!, identity: nil, incarnation: Incarnation(rawValue: 1), previous: .alive, state: state,
            cause: cause)
    }

    private func afterBreak(_ cause: MemberEvent.Cause = .evidence) -> SnapshotHold {
        var hold = SnapshotHold()
        hold.note(event("n2", .suspect, cause), at: 100)
        hold.noteLoss(of: NodeID("n2")!)
        hold.noteLinkChange()
        return hold
    }

    @Test func aKillMakesOneSnapshotJustAfterTheVerdict() {
        var hold = afterBreak()
        #expect(hold.until == 125)
        hold.note(event("n2", .unreachable), at: 104)
        #expect(hold.until == 107)
    }

    @Test func aLinkThatReturnsEndsTheHoldAndSoDoesOtherNews() {
        var holds = [afterBreak(), afterBreak(), afterBreak(), afterBreak(), afterBreak(.silence)]
        holds[0].noteLinkChange()
        holds[1].noteRoster()
        holds[2].note(event("n3", .suspect), at: 101)
        holds[3].note(event("n2", .alive), at: 101)
        #expect(holds.allSatisfy { $0.until == nil })
    }
}
