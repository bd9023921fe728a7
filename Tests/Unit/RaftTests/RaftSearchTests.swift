import Simulator
import TestSupport
import Testing

struct RaftSearchTests {
    /// Half a million states: 7 s of processor time where the search is optimised. A debug build takes fewer entries.
    @Test(.optimisedOnly) func threeNodesInTwoTermsAreSafeInEveryState() {
        var search = RaftSearch(voters: 3)
        #if DEBUG
            search.entries = 1
        #endif
        search.run()
        #expect(search.violation == nil)
        #expect(search.stateCount > 1_000)
    }

    @Test func aVoteThatACrashForgetsIsFound() {
        var search = RaftSearch(voters: 3)
        search.forgetsVotes = true
        search.run()
        #expect(search.violation?.hasPrefix("Election Safety") == true)
    }
}
