import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsAPI

/// When alerts begin and end, and who is told, whichever node evaluates.
struct AlertBookTests {
    private static let queue = [AlertLabel(name: "queue", value: "mail")]
    private static let rule = AlertRule(
        "late", "Jobs are late", series: "age", threshold: 300, for: 20_000, endLevel: 60)

    /// A registry, the book of one node, and what its targets got.
    private struct World {
        var book = AlertBook()
        var own = NodeID("n1")!
        var alerts: [Alert] = []
        var rules = [AlertBookTests.rule]
        var silences: [AlertSilence] = []
        var targets = ["slack"]
        var isComplete = true
        var now = Moment(monotonic: 5_000, wall: 1_000_000_000)
        var evaluations = 0
        /// `slack m1 firing`
        var got: [String] = []

        mutating func pass(_ milliseconds: Interval) {
            now.monotonic += milliseconds
            now.wall += milliseconds
        }

        /// Runs an evaluation and writes its results to the registry, without sending anything.
        mutating func evaluate(_ value: Double?, after time: Interval = 10_000) {
            pass(time)
            evaluations += 1
            let figures = value.map { [AlertFigure("age", AlertBookTests.queue, $0)] } ?? []
            write(
                book.evaluate(
                    AlertBook.Input(
                        rules: rules, figures: figures, isComplete: isComplete, silences: silences, targets: targets,
                        repeatInterval: 3_600_000, message: "\(own)-\(evaluations)", own: own, now: now), alerts))
        }

        mutating func write(_ directives: [AlertBook.Directive]) {
            for directive in directives {
                switch directive {
                case .store(let alert):
                    alerts.removeAll { $0.key == alert.key }
                    // As it comes back from the registry.
                    alerts.append(Alert(json: alert.json)!)
                case .remove(let alert): alerts.removeAll { $0.key == alert.key }
                }
            }
        }

        /// Sends what these targets are owed. `isNoted`: and lives to write that down.
        mutating func send(to targets: [String] = ["slack"], isNoted: Bool = true) {
            for target in targets {
                for message in AlertBook.messages(for: target, in: alerts) {
                    got.append(
                        "\(target) \(message.id) \(message.items.map(\.notice.kind.rawValue).joined(separator: "+"))")
                    if isNoted { write(AlertBook.markDelivered(message, to: target, alerts)) }
                }
            }
        }
    }

    @Test func anAlertIsToldOnceWhenItBeginsAndOnceWhenItEnds() {
        var world = World()
        for value in [400.0, 500, 600, 700, 800, 100, 400, 61, 60, 0, 0] {
            world.evaluate(value)
            world.send()
        }
        #expect(world.got == ["slack n1-3 firing", "slack n1-9 resolved"])
        #expect(world.alerts.isEmpty)
    }

    @Test func aValueThatIsFineInBetweenBeginsItsTimeAnew() {
        var world = World()
        for value in [400.0, 400, 0, 400, 400, 0] { world.evaluate(value) }
        #expect(world.alerts.isEmpty)
    }

    @Test func theNextEvaluatorSendsWhatTheLastOneOwed() {
        var world = World()
        for _ in 0..<3 { world.evaluate(400) }
        #expect(world.alerts.count == 1)
        // Killed before it sent anything.
        (world.book, world.own) = (AlertBook(), NodeID("n2")!)
        world.evaluate(400)
        world.send()
        #expect(world.got == ["slack n1-3 firing"])
        world.evaluate(0)
        // Killed when the message was sent, and that was not yet written down.
        world.send(isNoted: false)
        (world.book, world.own) = (AlertBook(), NodeID("n3")!)
        world.evaluate(0)
        world.send()
        world.evaluate(0)
        world.send()
        #expect(world.got == ["slack n1-3 firing", "slack n2-5 resolved", "slack n2-5 resolved"])
        #expect(world.alerts.isEmpty)
    }

    @Test func afterASplitTheEndIsToldOnce() {
        var (left, right) = (World(), World())
        right.own = NodeID("n3")!
        for _ in 0..<3 {
            left.evaluate(400)
            right.evaluate(400, after: 10_001)
        }
        left.send()
        right.send()
        #expect(left.got + right.got == ["slack n1-3 firing", "slack n3-3 firing"])
        left.alerts += right.alerts
        left.evaluate(400)
        #expect(left.alerts.map(\.key.node.text) == ["n1"])
        left.evaluate(0)
        left.send()
        #expect(left.got.last == "slack n1-5 resolved")
        #expect(left.got.count == 2)
        #expect(left.alerts.isEmpty)
    }

    @Test func anAlertThatGoesOnIsToldAgainWhateverTheClockDoes() {
        var world = World()
        for _ in 0..<3 { world.evaluate(400) }
        world.send()
        world.now.wall -= 86_400_000
        world.evaluate(400)
        world.evaluate(400, after: 3_599_000)
        world.send()
        #expect(world.got.count == 1)
        world.evaluate(400, after: 1_000)
        world.send()
        world.evaluate(400)
        world.send()
        #expect(world.got == ["slack n1-3 firing", "slack n1-6 reminder"])
    }

    @Test func aSilencedAlertIsToldWhenTheSilenceEnds() {
        var world = World()
        world.silences = [AlertSilence(id: "s", rule: "late", labels: Self.queue)]
        for _ in 0..<5 { world.evaluate(400) }
        #expect(world.alerts.count == 1)
        #expect(world.alerts[0].notices.isEmpty)
        world.silences = []
        world.evaluate(400)
        world.send()
        #expect(world.got == ["slack n1-6 firing"])
    }

    @Test func anAlertThatEndsInSilenceIsNeverTold() {
        var world = World()
        world.silences = [AlertSilence(id: "s", rule: nil, labels: [])]
        for _ in 0..<5 { world.evaluate(400) }
        world.evaluate(0)
        #expect(world.alerts.isEmpty)
    }

    @Test func aTargetThatIsDownHearsEverythingLater() {
        var world = World()
        world.targets = ["slack", "pager"]
        for _ in 0..<3 { world.evaluate(400) }
        world.send(to: ["pager"])
        world.evaluate(0)
        world.send(to: ["pager"])
        for _ in 0..<3 { world.evaluate(500) }
        #expect(world.got == ["pager n1-3 firing", "pager n1-4 resolved"])
        world.send(to: ["slack", "pager"])
        #expect(
            world.got.dropFirst(2) == [
                "slack n1-3 firing", "slack n1-4 resolved", "slack n1-7 firing", "pager n1-7 firing",
            ])
    }

    @Test func aTargetThatIsNoLongerNamedIsOwedNothing() {
        var world = World()
        for _ in 0..<3 { world.evaluate(400) }
        world.targets = []
        world.evaluate(400)
        #expect(world.alerts[0].notices.isEmpty)
        world.evaluate(0)
        #expect(world.alerts.isEmpty)
    }

    @Test func missingFiguresEndAnAlertOnlyIfEveryMemberAnswered() {
        var world = World()
        for _ in 0..<3 { world.evaluate(400) }
        world.isComplete = false
        world.evaluate(nil)
        #expect(world.alerts[0].endedAt == nil)
        world.isComplete = true
        world.evaluate(nil)
        #expect(world.alerts[0].endedAt != nil)
    }

    @Test func aRuleMayFireForWantOfAValueOrKeepWhatThereIs() {
        var world = World()
        world.rules = [
            AlertRule("absent", "Nobody reports", series: "age", threshold: 300, missing: .fires),
            AlertRule("keeps", "Jobs are late", series: "age", threshold: 300, missing: .keeps),
        ]
        world.evaluate(400)
        #expect(world.alerts.map(\.key.rule) == ["absent", "keeps"])
        world.evaluate(0)
        world.send()
        #expect(world.alerts.isEmpty)
        world.evaluate(nil)
        #expect(world.alerts.map(\.key.rule) == ["absent"])
        world.evaluate(nil)
        #expect(world.alerts[0].endedAt == nil)
    }

    @Test func alertsOfARuleThatIsDeletedEnd() {
        var world = World()
        for _ in 0..<3 { world.evaluate(400) }
        world.send()
        world.rules = []
        world.evaluate(400)
        world.send()
        #expect(world.got == ["slack n1-3 firing", "slack n1-4 resolved"])
    }
}
