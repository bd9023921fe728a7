import Cluster
import Reactor
import Testing
import Web

@testable import Client
@testable import Host
@testable import MetricsAPI

/// One list of concerns, and the four views that print it.
struct ConcernListTests {
    private let view: ClusterView
    private var figures = ClusterFigures(conditions: [])
    private var nodes: [NodeID: NodeFigures] = [:]
    private var diagnostics: [Diagnostic] = []

    private static let (first, second) = (NodeID("n1")!, NodeID("n2")!)

    init() throws { try self.init(view: makeView()) }

    private init(view: ClusterView) throws {
        self.view = view
        for member in view.snapshot.members where member.isPresent {
            nodes[member.id, default: NodeFigures()].rosterHash = view.snapshot.roster.hashText
        }
    }

    private var status: ClusterStatus { ClusterStatus(view: view, figures: nodes, diagnostics: diagnostics) }

    private func list(isFresh: Bool = true) -> [Concern] {
        ConcernList.merge(status, Health(figures), isFresh: isFresh)
    }

    private mutating func fire(_ rule: String, _ label: (String, String)) {
        let key = Alert.Key(rule: rule, labels: [AlertLabel(name: label.0, value: label.1)], node: Self.first)
        figures.alerts.append(Alert(key: key, summary: "An alert", severity: .critical, since: .zero, value: 1))
    }

    /// The output of `tribe status`, `tribe top` and the plain page, and the entries that the dashboard gets.
    private func views(of list: [Concern]) throws -> (texts: [String], dashboard: [Concern]?) {
        var statusJSON = JSONWriter()
        status.write(list, to: &statusJSON)
        var liveJSON = JSONWriter()
        LiveDocument(
            figures: figures, health: Health(figures), concerns: list, view: view, registry: RegistryView(), time: .zero
        ).write(to: &liveJSON)
        let live = try JSONDocument(liveJSON.bytes)

        let page = PlainPage.text(figures, list, view).replacing("&quot;", with: "\"")
        let texts = [
            try #require(StatusReport(statusJSON.bytes)).text, TopScreen(live.root).text(columns: 80, lines: 99),
        ]
        let unwrapped = (texts + [page]).map { $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }
        return (unwrapped, [Concern](in: live.root))
    }

    @Test(arguments: DiagnosticKind.all.indices) func everyTroubleReachesAllFourViewsWithItsRemedy(index: Int) throws {
        let kind = DiagnosticKind.all[index]
        var test = self
        if kind.effect == .hindersGrowth {
            var alone = view
            alone.snapshot = view.snapshot.alone
            test = try ConcernListTests(view: alone)
        }
        let text = kind.text.replacing("…", with: "7")
        switch kind.effect {
        case .warns: test.nodes[Self.second]?.warnings = [SentDiagnostic(name: kind.name, text: text)]
        case .degradesNode: test.nodes[Self.second]?.issues = [SentDiagnostic(name: kind.name, text: text)]
        case .degradesCluster, .hindersGrowth, .informs:
            test.diagnostics = [Diagnostic(kind, details: kind.text.filter { $0 == "…" }.map { _ in "7" })]
        }

        let list = test.list()
        let concern = try #require(list.first)
        #expect(list.count == 1 && concern.text.hasSuffix(text) && concern.remedy == kind.plainRemedy)
        #expect(!kind.plainRemedy.isEmpty && !kind.plainRemedy.contains("]"))

        let (texts, dashboard) = try test.views(of: list)
        for shown in texts {
            #expect(shown.contains(concern.text) && shown.contains(kind.plainRemedy), "\(shown)")
            let isCalm = shown.contains("all is well") || shown.contains("Nothing needs attention")
            #expect(isCalm == (concern.severity == .note), "\(shown)")
        }
        #expect(dashboard?.map { [$0.text, $0.remedy] } == [[concern.text, concern.remedy]])
    }

    @Test func aTextOfAnotherReleaseIsShownWithoutARemedy() throws {
        var test = self
        test.nodes[Self.second]?.warnings = [
            SentDiagnostic(name: "tomorrow", text: "has a trouble of tomorrow: mend it")
        ]
        #expect(test.list() == [Concern(.warning, "n2 has a trouble of tomorrow: mend it")])
    }

    @Test func aFailingCheckIsInEveryViewAndDoesNotDegradeTheStatus() throws {
        var test = self
        test.figures.families = [MetricFamily(MetricName.jobsOldestReadySeconds, .gauge, "", 7_200)]
        test.nodes[Self.second]?.warnings = [SentDiagnostic(name: "unknown", text: "has a warning")]
        let list = test.list()
        #expect(list.map(\.severity) == [.critical, .warning] && test.status.issues.isEmpty)
        #expect(try test.views(of: list).texts.allSatisfy { $0.contains("has been waiting for 120 minutes") })
    }

    @Test func aLostNodeIsListedOnceThoughThreeSourcesReportIt() throws {
        var test = try ConcernListTests(view: makeView([.alive, .unreachable, .alive]))
        test.figures.missing = [Self.second]
        test.figures.nodes = [Self.first: NodeVitals()]
        test.fire("member-unreachable", ("member", "n2"))
        #expect(test.list(isFresh: false).map(\.text) == ["n2 is unreachable"])
    }

    @Test func nobodyIsAdvisedToRemoveNodesOfALostMajority() throws {
        let remedies = try [[.alive, .unreachable, .alive], [.alive, .unreachable, .left]].map { states in
            try ConcernListTests(view: makeView(states)).list()[0].remedy ?? ""
        }
        #expect(remedies.map { $0.contains("before you remove it") } == [false, true])
    }

    @Test(arguments: [("half_open", "awaits a trial call", "it closes"), ("forced_open", "is open", "an operator")])
    func aBreakersRemedyFitsItsStateAndCanBeCopied(state: String, text: String, cause: String) throws {
        var test = self
        var (open, states) = (
            MetricFamily(MetricName.breakerOpen, .gauge, ""), MetricFamily(MetricName.breakerState, .gauge, "")
        )
        open.add(1, ("name", "Al's $(api)"))
        states.add(1, ("name", "Al's $(api)"), ("state", state))
        test.figures.families = [open, states]
        let remedy = try #require(test.list().first { $0.text.hasSuffix(text) }?.remedy)
        #expect(remedy.hasPrefix(cause) && remedy.hasSuffix(#"reset 'Al'\''s $(api)'`"#))
    }

    @Test func anAlertRaisesTheSeverityOfTheWarningBehindIt() {
        var test = self
        test.nodes[Self.second]?.warnings = [Diagnostic(.cacheFull, "90")].sent(.warns)
        test.fire("needs-attention", ("name", "cache_full"))
        #expect(test.list().map(\.severity) == [.critical] && test.list()[0].text.hasPrefix("n2 has used"))
    }

    @Test func onlyAFreshStatusOverrulesAnAlertThatHasNotEndedYet() {
        var test = self
        test.fire("needs-attention", ("name", "cache_full"))
        #expect(test.list(isFresh: true).isEmpty && test.list(isFresh: false).count == 1)
        test.fire("carts-lost", ("shop", "a"))
        #expect(test.list(isFresh: true).map(\.rule) == ["carts-lost"])
    }

    @Test func noViewIsCalmWhileANodeHasNotBeenAsked() throws {
        var test = self
        test.nodes[Self.second] = nil
        var status = test.status
        status.unasked = [Self.second]
        let list = ConcernList.merge(status, Health(figures), isFresh: false)
        #expect(list.map(\.severity) == [.unknown])
        #expect(try views(of: list).texts.allSatisfy { !$0.contains("all is well") && !$0.contains("Nothing needs") })
    }

    // MARK: Asking the peers

    @Test func viewersAskThePeersEveryTenSeconds() {
        let members = Array(view.snapshot.members.dropFirst())
        var peers = PeerFigures()
        func asks(at seconds: UInt64) -> Bool { peers.beginAsking(members, at: .zero + .seconds(seconds)) }
        #expect(peers.unknown(among: members, at: .zero).count == 2)
        #expect([asks(at: 0), asks(at: 1)] == [true, false])

        peers.record([:], of: members, at: .zero + .seconds(1))
        #expect(peers.unknown(among: members, at: .zero + .seconds(11)).isEmpty)
        #expect([asks(at: 10), asks(at: 11)] == [false, true])
        #expect(peers.unknown(among: members, at: .zero + .minutes(1)).count == 2)
    }

    @Test func aNodeThatHasReturnedIsUnknownAndIsAskedAtOnce() throws {
        let members = Array(view.snapshot.members.dropFirst())
        var peers = PeerFigures()
        peers.record(
            [:], of: Array(try makeView([.alive, .unreachable, .alive]).snapshot.members.dropFirst()), at: .zero)
        let isAsked = peers.beginAsking(members, at: .zero)
        #expect(peers.unknown(among: members, at: .zero) == [Self.second] && isAsked)
    }
}

extension ClusterSnapshot {
    fileprivate var alone: ClusterSnapshot {
        ClusterSnapshot(
            own: own, roster: roster, members: [members[0]], placement: placement, conditions: [], isJoined: true)
    }
}
