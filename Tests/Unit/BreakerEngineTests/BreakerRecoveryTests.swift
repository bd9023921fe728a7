import BreakerEngine
import Cluster
import Reactor
import TestSupport
import Testing

/// A breaker closes again once its service is healthy, whatever happened before and wherever callers ask.
struct BreakerRecoveryTests {
    enum Pattern: CaseIterable { case oneNode, randomNodes, rotation, withoutProbes }

    private static let name = "stripe"

    private struct Run {
        var random: SeededRandom
        var nodes: BreakerNodes
        var settings = BreakerSettings()
        var successesMax = 0

        init(seed: UInt64, count: Int) {
            random = SeededRandom(seed: seed)
            nodes = BreakerNodes(count, seed: seed)
            settings.openForMax = 20_000
            adoptSettings()
            nodes.report(name, at: nodes.ids[0], calls: 20, failures: 20)
            nodes.run(6_500)
        }

        var isClosed: Bool { nodes.states(name).allSatisfy { $0 == .closed } }

        mutating func pick<Item>(_ items: [Item]) -> Item { items.randomElement(using: &random)! }

        mutating func adoptSettings() {
            successesMax = max(successesMax, settings.successesToClose)
            nodes.set(BreakerRules(settings: [name: settings]))
        }

        mutating func changeSettings(tolerating failures: Int) {
            settings.probes = max(failures + 1, pick([1, 2, 3, 3, 5, 10, 100]))
            settings.successesToClose = .random(in: 1...settings.probes - failures, using: &random)
            adoptSettings()
        }

        /// Returns whether the call was allowed. Without an outcome, it is never reported.
        @discardableResult
        mutating func call(at node: NodeID, _ outcome: CallOutcome?, reportedAt other: NodeID? = nil) -> Bool {
            let state = nodes.status(name, at: node).state
            if state == .closed { nodes.report(name, at: node, calls: 1, failures: outcome == .failure ? 1 : 0) }
            guard state == .halfOpen, let probe = nodes.takeProbe(name, at: node) else { return state == .closed }
            if let outcome { nodes.settle(probe, outcome, of: name, at: other ?? node) }
            return true
        }

        mutating func disturb() {
            let node = pick(nodes.ids)
            switch Int.random(in: 0..<20, using: &random) {
            case 0:
                nodes.start(node)
                nodes.heal()
                adoptSettings()
            case 1: nodes.split([node], nodes.others(than: node))
            case 2: nodes.heal()
            case 3, 4: nodes.fates = (0..<4).map { _ in pick([.arrives, .isLost, .losesAnswer, .comesTwice]) }
            case 5, 6: changeSettings(tolerating: 0)
            default:
                let other = pick([node, pick(nodes.ids)])
                call(at: node, pick([.success, .failure, .ignored, .ignored, nil]), reportedAt: other)
            }
            nodes.run(pick([0, 100, 300, 2_000, 8_000]))
        }
    }

    @Test(.optimisedOnly, arguments: Pattern.allCases) func aHealthyServiceGetsItsCallsBack(_ pattern: Pattern) {
        let first = Pattern.allCases.firstIndex(of: pattern)! * 125
        #expect((first..<first + 125).filter { !Self.recovers(seed: $0, pattern) } == [])
    }

    @Test func callersThatTakeTheNodesInTurnCloseIt() {
        #expect(Self.recovers(seed: 2, .rotation, disturbances: 0))
    }

    private static func recovers(seed: Int, _ pattern: Pattern, disturbances: Int = 40) -> Bool {
        var run = Run(seed: UInt64(seed), count: 1 + seed % 5)
        for _ in 0..<disturbances { run.disturb() }
        run.nodes.fates = []
        run.nodes.heal()
        run.nodes.run(30_000 + (run.settings.openForMax * 12 / 10).milliseconds)

        let ids = run.nodes.ids
        let pause = run.pick([500, 500, 3_000, 20_000, 180_000] as [UInt64])
        let countsFrom = run.nodes.now + 11_000
        var (calls, counted) = (0, 0)
        run.successesMax = run.settings.successesToClose
        while !run.isClosed, counted < 2 * (ids.count + run.successesMax) {
            let node =
                switch pattern {
                case .oneNode: ids[seed / 5 % ids.count]
                case .randomNodes: run.pick(ids)
                case .rotation: ids[calls % ids.count]
                case .withoutProbes: ids.first { !run.nodes.hasProbes(name, at: $0) } ?? run.pick(ids)
                }
            run.call(at: node, .success)
            calls += 1
            if run.nodes.now >= countsFrom { counted += 1 }
            if calls % 7 == 0 { run.changeSettings(tolerating: run.settings.probes - run.settings.successesToClose) }
            run.nodes.run(pause)
        }
        return run.isClosed
    }

    @Test func aServiceThatIsStillDownGetsOnlyProbes() {
        var run = Run(seed: 1, count: 3)
        var allowed: [UInt64: Int] = [:]
        for step in 0..<100 {
            let node = run.nodes.ids[step % 3]
            let epoch = run.nodes.verdict(Self.name, at: node).epoch
            if run.call(at: node, .failure) { allowed[epoch, default: 0] += 1 }
            run.nodes.run(3_000)
            #expect(!run.nodes.states(Self.name).contains(.closed))
        }
        #expect(allowed.count > 3 && Set(allowed.values) == [1])
    }

    @Test func aFailedProbeKeepsItOpenForAsLongAsTheServiceAsked() {
        var nodes = Run(seed: 1, count: 1).nodes
        let probe = nodes.takeProbe(Self.name, at: nodes.ids[0])
        nodes.settle(probe, .failure, of: Self.name, at: nodes.ids[0], retryAfter: 18_000)
        nodes.run(17_000)
        #expect(nodes.states(Self.name) == [.open])
    }

    @Test func probesThatAreIgnoredAtAnotherNodeDoNotOverflowAReport() {
        var run = Run(seed: 1, count: 2)
        run.settings.probes = 100
        run.call(at: run.nodes.ids[0], .failure)
        run.nodes.run(300)
        run.adoptSettings()
        run.nodes.run(13_000)
        let owner = run.nodes.owner(of: Self.name)
        var allowed = 0
        for _ in 0..<10 {
            while run.call(at: run.nodes.others(than: owner)[0], .ignored, reportedAt: owner) { allowed += 1 }
            run.nodes.run(500)
        }
        #expect(allowed > 500)
    }
}
