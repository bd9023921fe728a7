import Cluster
import Host
import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct WrongDatabaseSubscriptionsTests {
    private let hour = Interval.hours(1)

    @Test func theWarningLastsUntilAnHourAfterTheLastSubscriptionEnds() {
        var wrongDatabase = WrongDatabaseSubscriptions()
        let name = Array("__keyevent@0__:expired\n".utf8)
        for _ in 0..<2 { wrongDatabase.began(name, in: DatabaseNumber.all[8], now: 0) }
        wrongDatabase.ended(name, now: 0)
        #expect(
            wrongDatabase.diagnostics(now: .zero + 5 * hour).texts(.warns).first?.hasSuffix("database to 8") == true)
        wrongDatabase.ended(name, now: .zero + 5 * hour)
        #expect(wrongDatabase.diagnostics(now: .zero + 6 * hour - 1).texts(.warns).map { $0.contains("\n") } == [false])
        #expect(wrongDatabase.diagnostics(now: .zero + 6 * hour).texts(.warns).isEmpty)
    }

    @Test func fewNamesAreKeptAndOldOnesMakeRoom() {
        var wrongDatabase = WrongDatabaseSubscriptions()
        for number in 0..<9 as Range<UInt8> { wrongDatabase.began([97 + number], in: DatabaseNumber.all[8], now: 0) }
        #expect(wrongDatabase.diagnostics(now: 0).texts(.warns).count == 4)
        for number in 0..<9 as Range<UInt8> { wrongDatabase.ended([97 + number], now: 0) }
        wrongDatabase.began([122], in: DatabaseNumber.all[9], now: .zero + hour)
        #expect(wrongDatabase.diagnostics(now: .zero + hour).texts(.warns).map { $0.contains(" z ") } == [true])
    }
}
