import Cluster
import Reactor
import Testing
import Web

@testable import MetricsAPI

/// What targets get, and how often it is tried.
struct AlertMessageTests {
    private func message(_ kind: Alert.Notice.Kind, queue: String, count: Int = 1) -> AlertMessage {
        var message = AlertMessage(test: "m1", by: "ann", NodeID("n1")!, 3_661_000)
        let rule = AlertRule("late", "Jobs are late", severity: .critical, series: "age", threshold: 300)
        let key = Alert.Key(rule: "late", labels: [AlertLabel(name: "queue", value: queue)], node: NodeID("n1")!)
        let notice = Alert.Notice(message: "m1", kind: kind, at: 3_661_000, since: 61_000, value: 12.5, owed: [])
        message.items = Array(repeating: AlertMessage.Item(key, rule, notice), count: count)
        return message
    }

    private func text(_ bytes: [UInt8], _ name: String) throws -> String? {
        let document = try JSONDocument(bytes)
        return document.root.member(name)?.string
    }

    @Test func whatUsersNamedStaysTextInSlack() throws {
        let bytes = message(.firing, queue: "<!channel> & <https://x|*y*>").slack(cluster: "shop")
        #expect(
            try text(bytes, "text")
                == "[shop] 🔴 Jobs are late (queue: &lt;!channel&gt; &amp; &lt;https://x|*y*&gt;), now 12.5")
        #expect(String(decoding: bytes, as: UTF8.self).contains(#""mrkdwn":false"#))
    }

    @Test func aLongMessageSaysHowMuchIsLeftOut() throws {
        let bytes = message(.resolved, queue: "mail", count: 25).slack(cluster: "shop")
        let lines = try text(bytes, "text")?.split(separator: "\n") ?? []
        #expect(lines.count == 21)
        #expect(lines.first == "[shop] ✅ Over, after 1h: Jobs are late (queue: mail)")
        #expect(lines.last == "… and 5 more")
    }

    @Test func webhooksGetWhatAlertmanagerSends() {
        let bytes = message(.resolved, queue: "mail").alertmanager(cluster: "shop", node: "http://n1/")
        let text = String(decoding: bytes, as: UTF8.self)
        for part in [
            #""version":"4""#, #""status":"resolved""#, #""alertname":"late""#, #""queue":"mail""#,
            #""startsAt":"1970-01-01T00:01:01.000Z""#, #""endsAt":"1970-01-01T01:01:01.000Z""#,
        ] {
            #expect(text.contains(part))
        }
    }

    @Test func aRefusedMessageIsTriedAgainLaterAndLater() {
        var queue = AlertQueue()
        queue.add(message(.firing, queue: "mail"))
        queue.add(message(.firing, queue: "mail"))
        var now: UInt64 = 0
        for pause: UInt64 in [1_000, 2_000, 4_000] {
            let next = queue.next(now: now)
            #expect(next?.id == "m1")
            #expect(queue.next(now: now) == nil)
            #expect(queue.finish(.refused(retryAfter: nil), now: now) == nil)
            #expect(queue.next(now: now + pause - 1) == nil)
            now += pause
        }
        #expect(queue.next(now: now) != nil)
        #expect(queue.finish(.refused(retryAfter: 60_000), now: now) == nil)
        #expect(queue.next(now: now + 59_999) == nil)
        #expect(queue.next(now: now + 60_000) != nil)
        #expect(queue.finish(.taken, now: now) == "m1")
        #expect(queue.next(now: .max) == nil)
    }

    @Test(arguments: [(ready: 3, workers: 0, figure: 3.0), (3, 1, 0), (0, 0, 0)])
    func aQueueIsWithoutWorkersWhileJobsAreReadyAndNobodyWaits(ready: Int, workers: Int, figure: Double) {
        var jobs = MetricFamily("tribe_jobs", .gauge, "")
        jobs.add(ready, ("queue", "mail"), ("state", "ready"))
        var waiting = MetricFamily("tribe_jobs_waiting_workers", .gauge, "")
        waiting.add(workers, ("queue", "mail"))
        let figures = AlertFigures.read([jobs, waiting], [])
        #expect(figures.first { $0.series == AlertFigures.jobsWithoutWorkers }?.value == figure)
    }
}
