import BreakerEngine
import Reactor
package import Web

extension BreakerRegistry {
    /// Breakers that have samples of their own: first those that are not closed, then by name.
    private static let sampledMax = 200

    package func gatherMetrics() async -> [MetricFamily] {
        let figures = await loopSet.gather { LoopBreakers.of($0).figures }
        return Self.families(LoopBreakers.of(loop).all.map(\.status), figures, openings)
    }

    private static func families(
        _ statuses: [BreakerStatus], _ figures: [[String: BreakerFigures]], _ openings: [String: UInt64]
    ) -> [MetricFamily] {
        var states = MetricFamily(
            MetricName.breakerState, .gauge, "1 for the state of each breaker.", merging: .highest)
        var open = MetricFamily(
            MetricName.breakerOpen, .gauge, "1 from when a breaker opens until it closes, else 0.", merging: .highest)
        var calls = MetricFamily(MetricName.breakerCalls, .counter, "Reported calls.")
        var failures = MetricFamily(MetricName.breakerFailures, .counter, "Reported calls that failed.")
        var opened = MetricFamily(MetricName.breakerOpened, .counter, "Times the breaker opened by itself.")
        var refused = MetricFamily(MetricName.breakerDenied, .counter, "Refused calls.")
        let isClosed = { (status: BreakerStatus) in status.state == .closed }
        let sampled = statuses.filter { !isClosed($0) } + statuses.filter(isClosed)
        for status in sampled.prefix(sampledMax) {
            let label = ("name", status.name)
            states.add(1, label, ("state", status.state.word))
            open.add(status.state.isOpen || status.state == .halfOpen ? 1 : 0, label)
            var sum = BreakerFigures()
            for loop in figures { sum += loop[status.name] ?? BreakerFigures() }
            calls.add(sum.calls, label)
            failures.add(sum.failures, label)
            refused.add(sum.refused, label)
            opened.add(openings[status.name] ?? 0, label)
        }
        return [
            MetricFamily("tribe_breakers", .gauge, "Number of breakers.", statuses.count, merging: .highest),
            states, open, calls, failures, refused, opened,
        ]
    }
}
