import Cluster
import Host
import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct DeafSubscriptionsTests {
    private let hour = Interval.hours(1)

    @Test func theWarningLastsUntilAnHourAfterTheLastSubscriptionEnds() {
        var deaf = DeafSubscriptions()
        let name = Array("__keyevent@0__:expired\n".utf8)
        for _ in 0..<2 { deaf.began(name, in: DatabaseNumber.all[8], now: 0) }
        deaf.ended(name, now: 0)
        #expect(deaf.findings(now: .zero + 5 * hour).texts(.warns).first?.hasSuffix("database to 8") == true)
        deaf.ended(name, now: .zero + 5 * hour)
        #expect(deaf.findings(now: .zero + 6 * hour - 1).texts(.warns).map { $0.contains("\n") } == [false])
        #expect(deaf.findings(now: .zero + 6 * hour).texts(.warns).isEmpty)
    }

    @Test func fewNamesAreKeptAndOldOnesMakeRoom() {
        var deaf = DeafSubscriptions()
        for number in 0..<9 as Range<UInt8> { deaf.began([97 + number], in: DatabaseNumber.all[8], now: 0) }
        #expect(deaf.findings(now: 0).texts(.warns).count == 4)
        for number in 0..<9 as Range<UInt8> { deaf.ended([97 + number], now: 0) }
        deaf.began([122], in: DatabaseNumber.all[9], now: .zero + hour)
        #expect(deaf.findings(now: .zero + hour).texts(.warns).map { $0.contains(" z ") } == [true])
    }
}
