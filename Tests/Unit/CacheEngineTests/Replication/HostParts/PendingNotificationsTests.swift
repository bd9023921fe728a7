import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct PendingNotificationsTests {
    private var notifications = PendingNotifications()

    @Test mutating func newsFromWithinAReportWaitsForTheOuterCall() {
        let withoutNews = notifications.beginReport()
        notifications.noteEnd(of: WriteToken(rawValue: 1), .held(copies: 1))
        let outer = notifications.beginReport()
        var first = notifications.take().ended

        notifications.noteEnd(of: WriteToken(rawValue: 2), .held(copies: 1))
        let inner = notifications.beginReport()
        #expect(first.map(\.token.rawValue) == [1])
        notifications.recycle(&first)
        notifications.finishReport()

        let next = notifications.beginReport()
        let second = notifications.take().ended
        #expect(
            [withoutNews, outer, inner, next] == [false, true, false, true] && second.map(\.token.rawValue) == [2])
    }
}
