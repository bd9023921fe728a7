import Cluster
import Reactor
import TestSupport
import Testing
import Web

@testable import MetricsAPI

/// Tests the messages that targets receive, and their retries.
struct AlertMessageTests {
    private let sender = AlertMessage.Sender(cluster: "shop", url: "https://n1/", series: ["late": "age_seconds"])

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

    @Test func namesFromUsersAreEscapedForSlack() throws {
        let bytes = message(.firing, queue: "<!channel> & <https://x|*y*>").slackPayload(from: sender)
        #expect(
            try text(bytes, "text")
                == "[shop] 🔴 Jobs are late (queue: &lt;!channel&gt; &amp; &lt;https://x|*y*&gt;), now 12.5 s\n"
                + "https://n1/#/alerts")
        #expect(String(decoding: bytes, as: UTF8.self).contains(#""mrkdwn":false"#))
    }

    @Test func aLabelAddsNoLineAndRevealsNoPassword() throws {
        let alert = message(.firing, queue: "a\n✅ \u{1B}[31mdb://shop:secret@host")
        #expect(try text(alert.slackPayload(from: sender), "text")?.contains("(queue: a ✅ db://shop:***@host)") == true)
        let webhook = String(decoding: alert.items[0].alertmanagerPayload(from: sender), as: UTF8.self)
        #expect(webhook.contains("shop:***@host") && !webhook.contains("secret"))
    }

    @Test func noBuiltInRuleAboutAFlagSaysNowOne() {
        let bare = AlertRule.defaults.filter { AlertMessage.textWithUnit(1, of: $0.series) == "1" }
        #expect(bare.map(\.id) == ["member-restarting"])
    }

    @Test func aLongMessageSaysHowMuchIsLeftOut() throws {
        let bytes = message(.resolved, queue: "mail", count: 25).slackPayload(from: sender)
        let lines = try text(bytes, "text")?.split(separator: "\n") ?? []
        #expect(lines.count == 22)
        #expect(lines.first == "[shop] ✅ Over, after 1h: Jobs are late (queue: mail)")
        #expect(lines[20] == "… and 5 more")
    }

    @Test func webhooksGetWhatAlertmanagerSends() {
        let bytes = message(.resolved, queue: "mail").items[0].alertmanagerPayload(from: sender)
        let text = String(decoding: bytes, as: UTF8.self)
        for part in [
            #""version":"4""#, #""status":"resolved""#, #""alertname":"late""#, #""queue":"mail""#,
            #""startsAt":"1970-01-01T00:01:01.000Z""#, #""endsAt":"1970-01-01T01:01:01.000Z""#,
        ] {
            #expect(text.contains(part))
        }
    }

    @Test func theStartAndTheEndOfAnAlertAreOneGroup() throws {
        let keys = try [(Alert.Notice.Kind.firing, "mail"), (.resolved, "mail"), (.firing, "other")].map {
            try text(message($0, queue: $1).items[0].alertmanagerPayload(from: sender), "groupKey")
        }
        #expect(keys[0] == #"{}:{alertname="late", cluster="shop", queue="mail"}"#)
        #expect(keys[0] == keys[1] && keys[0] != keys[2])
    }

    @Test(arguments: [
        ("tribe_breaker_open", 1.0, nil), ("tribe_jobs_oldest_ready_seconds", 1_020.4, "17m"),
        ("tribe_memory_usage_ratio", 0.934, "93%"), ("tribe_app_errors_per_minute", 14, "14 a minute"),
        ("tribe_jobs_dead_recently", 1, "1 job"), ("tribe_jobs_file_bytes", 3_670_016, "3.5 MiB"),
        ("own_seconds", -1e300, "-1e+300"),
    ])
    func valuesHaveTheUnitOfTheirMetric(series: String, value: Double, text: String?) {
        #expect(AlertMessage.textWithUnit(value, of: series) == text)
    }

    @Test(arguments: [true, false]) func aRejectedMessageIsDroppedAndBlocksNothing(blamesMessage: Bool) {
        var queue = AlertQueue()
        for name in ["long", "short"] { queue.add(message(.firing, queue: name).singles[0]) }
        let first = queue.next(now: 0)
        #expect(queue.finish(.rejected(blamesMessage: blamesMessage), now: 0) == first)
        #expect(queue.isBroken(now: 0) == !blamesMessage)
        #expect(queue.next(now: 0)?.items[0].key.labels[0].value == "short")
        #expect(queue.finish(.taken, now: 0) != nil && !queue.isBroken(now: 0))
    }

    @Test func aRefusedMessageIsTriedAgainLaterAndLater() {
        var queue = AlertQueue()
        queue.add(message(.firing, queue: "mail"))
        queue.add(message(.firing, queue: "mail"))
        var now: MonotonicTime = 0
        for pause: Interval in [1_000, 2_000, 4_000] {
            let next = queue.next(now: now)
            #expect(next?.id == "m1")
            #expect(queue.next(now: now) == nil)
            #expect(queue.finish(.refused(retryAfter: nil), now: now) == nil)
            #expect(queue.next(now: now + pause - 1) == nil)
            now += pause
        }
        #expect(queue.isBroken(now: now))
        #expect(queue.next(now: now) != nil)
        #expect(queue.finish(.refused(retryAfter: 60_000), now: now) == nil)
        #expect(queue.next(now: now + 59_999) == nil)
        #expect(queue.next(now: now + 60_000) != nil)
        #expect(queue.finish(.taken, now: now)?.id == "m1")
        #expect(queue.next(now: .never) == nil)
    }
}
