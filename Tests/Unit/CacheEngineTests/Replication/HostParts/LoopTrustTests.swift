import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct LoopTrustTests {
    private var trust = LoopTrust(at: Moment(monotonic: 0, wall: 0))

    private mutating func run(at time: UInt64, firstLoop: MonotonicTime? = nil) -> Interval? {
        let moment = Moment(monotonic: MonotonicTime(milliseconds: time), wall: WallTime(milliseconds: time))
        return trust.noteRun(input: time, firstLoopRanAt: firstLoop ?? moment.monotonic, at: moment)
    }

    @Test mutating func aGapOfOverHalfASecondIsAStall() {
        let stalls = [500, 1_001].map { run(at: $0) }
        #expect(stalls == [nil, .milliseconds(501)])
    }

    @Test mutating func aStallOfTheFirstLoopCountsOnlyWhileThisOneIsTrusted() {
        _ = run(at: 400)
        let before = run(at: 600, firstLoop: 0)
        _ = trust.noteRecovery(from: 0)
        let after = run(at: 700, firstLoop: 0)
        #expect(before == nil && after == .milliseconds(100))
    }

    @Test mutating func onlyTheAnswerToTheLatestStallRestoresTrust() {
        trust.noteStall(idle: .seconds(4), isAlone: false)
        trust.noteStall(idle: .zero, isAlone: false)
        #expect(trust.isStale(since: .never))
        let restores = [1, 2, 2].map { trust.noteRecovery(from: $0) }
        #expect(restores == [false, true, false] && !trust.isStale(since: .never))
    }
}
