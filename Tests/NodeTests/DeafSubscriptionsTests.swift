import Cluster
import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct DeafSubscriptionsTests {
    private let hour = Interval.hours(1)

    @Test func theWarningLastsUntilAnHourAfterTheLastSubscriptionEnds() {
        var deaf = DeafSubscriptions()
        let name = Array("__keyevent@0__:expired\n".utf8)
        for _ in 0..<2 { deaf.began(name, in: DatabaseID.all[8], now: 0) }
        deaf.ended(name, now: 0)
        #expect(deaf.warnings(now: .zero + 5 * hour).first?.hasSuffix("database to 8") == true)
        deaf.ended(name, now: .zero + 5 * hour)
        #expect(deaf.warnings(now: .zero + 6 * hour - 1).map { $0.contains("\n") } == [false])
        #expect(deaf.warnings(now: .zero + 6 * hour).isEmpty)
    }

    @Test func fewNamesAreKeptAndOldOnesMakeRoom() {
        var deaf = DeafSubscriptions()
        for number in 0..<9 as Range<UInt8> { deaf.began([97 + number], in: DatabaseID.all[8], now: 0) }
        #expect(deaf.warnings(now: 0).count == 4)
        for number in 0..<9 as Range<UInt8> { deaf.ended([97 + number], now: 0) }
        deaf.began([122], in: DatabaseID.all[9], now: .zero + hour)
        #expect(deaf.warnings(now: .zero + hour).map { $0.contains(" z ") } == [true])
    }
}
