import Cluster
import Host
import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct RecentRefusalsTests {
    @Test func aRefusalIsShownForAnHour() {
        var refusals = RecentRefusals()
        for minute in [0, 30, 30] as [UInt64] {
            refusals.count("LMOVE", in: .zero, now: MonotonicTime(milliseconds: minute * 60_000))
        }
        #expect(refusals.diagnostic(now: .zero + .minutes(59))?.text.contains("LMOVE in database 0 (3).") == true)
        #expect(refusals.diagnostic(now: .zero + .minutes(60))?.text.contains("LMOVE in database 0 (2).") == true)
        #expect(refusals.diagnostic(now: .zero + .minutes(90)) == nil)
        #expect(refusals.areRepeated(now: .zero + .minutes(59)) && !refusals.areRepeated(now: .zero + .minutes(60)))
    }

    @Test func theMostFrequentCallsComeFirstAndTheListIsShort() throws {
        var refusals = RecentRefusals()
        for database in DatabaseNumber.all { refusals.count("SORT", in: database, now: 0) }
        for _ in 0..<2 { refusals.count("WATCH", in: .zero, now: 0) }
        let warning = try #require(refusals.diagnostic(now: 0)).text
        #expect(warning.contains(": WATCH in database 0 (2), SORT in database 0 (1), "))
        #expect(warning.contains("SORT in database 6 (1), and others."))
    }
}
