import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsAPI

struct AlertHistoryTests {
    private static func alert(since: WallTime, endedAt: WallTime? = nil, node: String = "n1") -> Alert {
        Alert(
            key: Alert.Key(rule: "late", labels: [], node: NodeID(node)!), summary: "Late", severity: .warning,
            since: since, value: 1, endedAt: endedAt)
    }

    @Test func anAlertEndsOnceWhetherItIsMarkedRemovedOrBegunAgain() {
        var history = AlertHistory()
        let looks = [
            [Self.alert(since: 1)], [Self.alert(since: 1, endedAt: 5)], [], [Self.alert(since: 30)],
            [Self.alert(since: 40)], [],
        ]
        for (index, alerts) in looks.enumerated() {
            _ = history.update(alerts, now: WallTime(milliseconds: UInt64(index * 10)))
        }
        #expect(history.ended.map { [$0.since, $0.endedAt] } == [[40, 50], [30, 40], [1, 5]])
    }

    @Test func theLaterTwinOfASplitDoesNotEndWhileTheEarlierGoesOn() {
        var history = AlertHistory()
        _ = history.update([Self.alert(since: 1), Self.alert(since: 2, node: "n2")], now: 3)
        #expect(history.update([Self.alert(since: 1)], now: 4).isEmpty)
    }

    @Test func theEarliestEndCountsAndOldOrSurplusAlertsGo() {
        let seen = [9, 5, 7].map { Self.alert(since: 1, endedAt: $0) }
        #expect(AlertHistory.merged(seen, from: 0).map(\.endedAt) == [5])
        var history = AlertHistory()
        history.add((1...2_500).map { Self.alert(since: $0, endedAt: $0) }, now: 3_000)
        #expect(history.ended.count == 2_000 && history.ended.last?.since == 501)
        history.add([], now: .zero + AlertHistory.age + 2_500)
        #expect(history.ended.map(\.since) == [2_500])
    }
}
