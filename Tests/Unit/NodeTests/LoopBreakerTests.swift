import TestSupport
import Testing

@testable import BreakerEngine
@testable import BreakersAPI

struct LoopBreakerTests {
    private static func status(_ state: BreakerState, epoch: UInt64) -> BreakerStatus {
        var verdict = BreakerVerdict()
        (verdict.state, verdict.epoch) = (state, epoch)
        return BreakerStatus(name: "bank", verdict: verdict)
    }

    @Test func aCallFromBeforeTheBreakerClosedDoesNotCount() {
        let (breaker, caller) = (LoopBreaker(Self.status(.halfOpen, epoch: 7), now: 0), CallerID(rawValue: 1))
        breaker.adopt(Self.status(.closed, epoch: 8), now: 10_000)
        breaker.recordCall(CallReport(outcome: .failure, duration: 2_001), of: caller, now: 12_000)
        #expect(breaker.activity.calls.isEmpty && breaker.figures.failures == 1)
        breaker.recordCall(CallReport(outcome: .failure, duration: 2_000), of: caller, now: 12_000)
        #expect(breaker.activity.calls[caller]?.failures == 1)
    }

    @Test func theFirstReportsOfANewBreakerCountHoweverLongTheyTook() {
        let (breaker, caller) = (LoopBreaker(BreakerStatus(name: "bank"), now: 50_000), CallerID(rawValue: 1))
        breaker.recordCall(CallReport(outcome: .failure, duration: 30_000), of: caller, now: 50_000)
        #expect(breaker.activity.calls[caller]?.failures == 1)
        breaker.adopt(Self.status(.closed, epoch: 8), now: 50_010)
        breaker.recordCall(CallReport(outcome: .failure, duration: 30_000), of: caller, now: 50_020)
        #expect(breaker.activity.calls[caller]?.failures == 1)
    }

    @Test(arguments: [CallOutcome.failure, .ignored]) func anIgnoredStatusEndsAStreakAndIsNoCall(outcome: CallOutcome) {
        let (breaker, caller) = (LoopBreaker(BreakerStatus(name: "lookups"), now: 0), CallerID(rawValue: 1))
        breaker.recordCall(CallReport(outcome: .ignored), of: caller, now: 0)
        #expect(breaker.activity.calls.isEmpty)
        breaker.recordCall(CallReport(outcome: outcome, status: 404), of: caller, now: 0)
        #expect(breaker.activity.calls == [caller: CallCounts(calls: 0, failures: 0, successes: 1)])
    }
}
