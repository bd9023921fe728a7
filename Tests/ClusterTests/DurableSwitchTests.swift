import Cluster
import Reactor
import TestSupport
import Testing

struct DurableSwitchTests {
    private let second = NodeID("n2")!
    private let third = NodeID("n3")!

    private func goal(
        _ core: inout DurableSwitch, _ one: DurableMode?, _ other: DurableMode?, at now: MonotonicTime = 0
    )
        -> DurableMode
    {
        (core.peers[second], core.peers[third]) = (one, other)
        core.updateGoal(others: [second, third], hasAnySwitched: false, at: now)
        return core.goal
    }

    @Test func eachStepWaitsForEveryNodeForTheDiskAndForOldRequests() {
        var core = DurableSwitch(isWanted: true, saved: .off, isFirstStart: false)
        #expect(goal(&core, .willing, nil) == .off && !core.meansDurable)
        #expect(core.awaited(of: [second, third]) == [third])
        #expect(goal(&core, .willing, .willing) == .switched && core.meansDurable)
        #expect(goal(&core, .switched, .switched) == .switched && core.reported(at: 0) == .willing)
        (core.saved, core.quietAt) = (.switched, 10)
        #expect(goal(&core, .switched, .switched, at: 9) == .switched)
        #expect(goal(&core, .switched, nil, at: 10) == .switched)
        #expect(goal(&core, .switched, .switched, at: 10) == .complete)
    }

    @Test(arguments: [DurableMode.switched, .complete]) func aNodeWithoutADiskFollowsForGood(mode: DurableMode) {
        var core = DurableSwitch(isWanted: false, saved: .off, isFirstStart: true)
        #expect(goal(&core, .willing, .willing) == .off)
        #expect(goal(&core, mode, nil) == mode)
        #expect(goal(&core, nil, nil) == mode)
        #expect(DurableSwitch(isWanted: false, saved: mode, isFirstStart: false).meansDurable)
    }

    @Test func aNewNodeServesNoVolatileDatabases() {
        #expect(DurableSwitch(isWanted: true, saved: .off, isFirstStart: true).meansDurable)
        var core = DurableSwitch(isWanted: true, saved: .willing, isFirstStart: false)
        #expect(goal(&core, .off, nil) == .willing && core.meansDurable)
    }
}
