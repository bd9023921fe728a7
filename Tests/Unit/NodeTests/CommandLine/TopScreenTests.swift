import Reactor
import Testing

@testable import Client

struct TopScreenTests {
    private static let document = """
        {"time":"2026-12-23T08:00:05.123Z","node":"n1","cluster":"shop",
        "health":{"status":"degraded","score":75},"concerns":[
            {"severity":"warning","text":"n2 does not answer"},
            {"severity":"critical","text":"\\u001b[2J60% of all requests fail"}],
        "metrics":{"requestsPerMinute":1200,"errorsPerMinute":9,"avgResponseTime":80.4,"p95ResponseTime":190.2,
            "activeUsers":31,"cacheHitRate":0.934},
        "members":[{"id":"n1","state":"alive","answers":true,"memoryUsed":1048576,"memoryLimit":1073741824},
            {"id":"n2","state":"unreachable","answers":false}],
        "queues":[{"name":"mail","ready":4,"oldestSeconds":1.5,"leased":2,"retrying":0,"dead":7},
            {"name":"reports","ready":1,"oldestSeconds":900,"leased":0,"retrying":0,"dead":0}],
        "breakers":[{"name":"stripe","state":"open","callsTotal":50,"failuresTotal":30,"deniedTotal":12},
            {"name":"mail","state":"closed"}]}
        """

    private static func screen() throws -> TopScreen {
        let document = try JSONDocument(Array(document.utf8))
        return TopScreen(document.root)
    }

    @Test func problemsAndTheMostDelayedQueueAreListedFirst() throws {
        let lines = try Self.screen().text(columns: 80, lines: 23).split(separator: "\n").map(String.init)
        #expect(lines[0] == "shop is degraded, 75 of 100, says n1 at 08:00:05 UTC")
        #expect(lines[1] == "!  n2 does not answer")
        // No command of a terminal gets through.
        #expect(lines[2] == "!! ?[2J60% of all requests fail")
        #expect(lines[4].split(separator: " ") == ["1200", "9", "80.4", "ms", "190.2", "ms", "31", "93%"])
        let queues = try #require(lines.firstIndex { $0.hasPrefix("QUEUE") })
        #expect(lines[queues + 1].hasPrefix("reports") && lines[queues + 2].hasPrefix("mail"))
        #expect(lines.contains { $0.hasPrefix("stripe") } && !lines.contains { $0.hasPrefix("mail     closed") })
    }

    @Test(arguments: [(80, 23), (80, 12), (40, 9), (24, 5)]) func itFitsTheTerminal(columns: Int, lines: Int) throws {
        let text = try Self.screen().text(columns: columns, lines: lines)
        let shown = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        #expect(shown.count <= lines)
        #expect(shown.allSatisfy { $0.count <= columns })
        #expect(text.contains("n2 does not answer"))
    }
}
