import Cluster
import TestSupport
import Testing

@testable import MetricsAPI

/// Alerts reach new targets, outlast a silent node, and leave room for each other.
struct AlertReachTests {
    private func evaluate(_ alerts: [Alert], _ change: (inout AlertBook.Input) -> Void = { _ in }) -> [Alert] {
        var book = AlertBook()
        var input = AlertBook.Input(
            rules: [AlertRule("sick", "Sick", series: "tribe_condition", threshold: 0)],
            figures: [AlertFigure("tribe_condition", [], 1)], targets: ["slack"], urlHashes: ["slack": "a"],
            repeatInterval: 3_600_000, message: "m", own: NodeID("n1")!, now: Moment(monotonic: 1, wall: 1))
        change(&input)
        return book.evaluate(input, alerts).compactMap {
            if case .store(let alert) = $0 { Alert(json: alert.json) } else { nil }
        }
    }

    @Test func aNewURLHearsOfAFiringAlertOnce() {
        func notices(_ alert: Alert) -> [Alert.Notice] {
            evaluate([alert]) { $0.urlHashes = ["slack": "b"] }.flatMap(\.notices)
        }
        var alert = evaluate([])[0]
        #expect(notices(alert).count == 1)
        alert.notices = []
        #expect(evaluate([alert]).isEmpty && notices(alert).map(\.kind) == [.firing])
        alert.told = nil
        #expect(notices(alert).isEmpty)
    }

    @Test(arguments: [false, true]) func anAllClearWaitsForASilentMember(isSilent: Bool) {
        let changed = evaluate(evaluate([])) {
            $0.figures = [AlertFigure("tribe_condition", [], 0)]
            $0.lacksMember = isSilent
        }
        #expect(changed.contains { $0.endedAt != nil } == !isSilent)
    }

    @Test func aRuleBeginsAHundredAlertsAtMostAndFiveAtLeast() {
        let alerts = evaluate([]) { input in
            input.rules = (0..<6).map { AlertRule("r\($0)", "Many", series: "many", threshold: 0) }
            input.figures = (0..<120).map { AlertFigure("many", [AlertLabel(name: "n", value: "\($0)")], 1) }
        }
        #expect((0..<6).map { rule in alerts.count { $0.key.rule == "r\(rule)" } } == [100, 100, 100, 100, 100, 5])
    }
}
