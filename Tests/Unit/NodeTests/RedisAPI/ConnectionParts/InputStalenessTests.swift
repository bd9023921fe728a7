import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct InputStalenessTests {
    @Test func theOldArrivalStaysAfterAFreshJudgementUntilItIsRenewed() {
        var staleness = InputStaleness()
        let changes = [true, true, false].map { staleness.noteJudged(isStale: $0) }
        #expect(changes == [true, false, true] && staleness.keepsArrival && !staleness.isStale)
        staleness.noteArrivalRenewed()
        #expect(!staleness.keepsArrival)
        staleness.noteReadingStopped()
        #expect(staleness.keepsArrival)
    }

    @Test func aClientThatNeverRunsDryIsDisconnected() {
        var staleness = InputStaleness()
        let ends = [1_000, 5_999, 6_000].map { staleness.noteRefusal(at: $0) }
        staleness.noteRanDry()
        let endsAfterRunningDry = staleness.noteRefusal(at: 7_000)
        #expect(ends == [false, false, true] && !endsAfterRunningDry)
    }
}
