import Reactor
import Testing

@testable import Client

struct TypedTimeTests {
    /// 2027-01-10 14:30 in a zone that is an hour ahead.
    private let clock = TypedTime(now: 1_799_587_800_000) { _ in 3_600_000 }

    @Test(
        arguments: [
            ("14:05", "14:40", "10 14:05:00", "10 14:40:00"), ("23:50", "0:10", "09 23:50:00", "10 00:10:00"),
            ("15:00", "16:00:30", "09 15:00:00", "09 16:00:30"), ("1h30m", "30m", "10 13:00:00", "10 14:00:00"),
            ("2027-01-07 10:00", "10:40", "07 10:00:00", "07 10:40:00"),
            ("2027-01-10T12:00+01:00", "30m ago", "10 12:00:00", "10 14:00:00"),
            ("2027-01-08", "2027-01-08 09:15", "08 00:00:00", "08 09:15:00"),
            ("2027-01-08T00:00:00Z", "2027-01-08T09:00:00+03:00", "08 01:00:00", "08 07:00:00"),
        ])
    func aPeriodIsReadAsAnOperatorMeansIt(after: String, before: String, start: String, end: String) throws {
        let period = try clock.period(after: after, before: before)
        let found = [period.after, period.before].map { clock.text(of: $0 ?? 0) }
        #expect(found == [start, end].map { "2027-01-\($0) +01:00" })
    }

    @Test(
        arguments: [("30", nil), ("25:00", nil), ("yesterday", nil), ("", nil), ("10m", "20m"), ("16:05", "16:00")]
            as [(String, String?)])
    func otherTextAndAnEmptyPeriodAreRefused(after: String, before: String?) {
        #expect(throws: CommandFailure.self) { try clock.period(after: after, before: before) }
    }
}
