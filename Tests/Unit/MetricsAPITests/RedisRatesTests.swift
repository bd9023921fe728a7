import MetricsEngine
import Reactor
import TestSupport
import Testing
import Web

@testable import MetricsAPI

struct RedisRatesTests {
    @Test func aMemberThatRestartsOrAnswersLateLosesNothing() {
        var rates = RedisRates()
        var wall: WallTime = 1_000_000
        func poll(_ commands: [String: Int], after time: Interval = 5_000) -> Double? {
            var family = MetricFamily(MetricName.respTraffic, .counter, "")
            for (member, count) in commands where count > 0 {
                family.add(count, ("member", member), ("kind", "commands"))
            }
            wall += time
            return rates.readings(of: family.samples, members: Array(commands.keys), at: wall).first?.value.rounded()
        }

        #expect(poll(["a": 9_000, "b": 0]) == nil)
        #expect(poll(["a": 9_010, "b": 10]) == 240)
        #expect(poll(["a": 9_011, "b": 10], after: 1_000) == nil)
        #expect(poll(["b": 15]) == 60)
        #expect(poll(["a": 9_510, "b": 15]) == 6_000, "what it counted meanwhile comes late")
        #expect(poll(["a": 5, "b": 15], after: 10_000) == 30)
        #expect(poll(["b": 15], after: 65_000) == 0)
        #expect(poll(["a": 90_000, "b": 15]) == 0, "after a minute its counts are forgotten")
    }
}
