import Testing

@testable import BreakerEngine
@testable import BreakersAPI

struct LoopBreakerTests {
    @Test(arguments: [CallOutcome.failure, .ignored]) func anIgnoredStatusEndsAStreakAndIsNoCall(outcome: CallOutcome) {
        let (breaker, caller) = (LoopBreaker(BreakerStatus(name: "lookups"), now: 0), CallerID(rawValue: 1))
        breaker.take(CallReport(outcome: .ignored), of: caller, now: 0)
        #expect(breaker.news.calls.isEmpty)
        breaker.take(CallReport(outcome: outcome, status: 404), of: caller, now: 0)
        #expect(breaker.news.calls == [caller: CallCounts(calls: 0, failures: 0, successes: 1)])
    }
}
