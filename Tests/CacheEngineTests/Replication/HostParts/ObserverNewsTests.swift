import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct ObserverNewsTests {
    private var news = ObserverNews()

    @Test mutating func newsFromWithinAReportWaitsForTheOuterCall() {
        let withoutNews = news.beginReport()
        news.noteEnd(of: WriteToken(rawValue: 1), .held(copies: 1))
        let outer = news.beginReport()
        var first = news.take().ended

        news.noteEnd(of: WriteToken(rawValue: 2), .held(copies: 1))
        let inner = news.beginReport()
        #expect(first.map(\.token.rawValue) == [1])
        news.recycle(&first)
        news.finishReport()

        let next = news.beginReport()
        let second = news.take().ended
        #expect(
            [withoutNews, outer, inner, next] == [false, true, false, true] && second.map(\.token.rawValue) == [2])
    }
}
