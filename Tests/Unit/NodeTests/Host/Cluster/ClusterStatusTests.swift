import Cluster
import Reactor
import Testing

@testable import Client
@testable import Host
@testable import Node
@testable import Replication

private func figures(of view: ClusterView) -> NodeFigures {
    var figures = NodeFigures()
    figures.keys = 7
    figures.generation = view.snapshot.roster.generation
    figures.rosterHash = view.snapshot.roster.hashText
    return figures
}

private func status(_ view: ClusterView, _ change: (inout [NodeID: NodeFigures]) -> Void = { _ in }) -> ClusterStatus {
    var all = Dictionary(uniqueKeysWithValues: view.snapshot.members.map { ($0.id, figures(of: view)) })
    change(&all)
    return ClusterStatus(view: view, figures: all)
}

private func text(_ status: ClusterStatus) -> [UInt8] {
    var json = JSONWriter()
    status.write(status.concerns, to: &json)
    return json.bytes
}

@Suite struct ClusterStatusTests {
    @Test func anOlderNodeIsNamedAndItsMissingHashesAreNoDifference() throws {
        let status = status(try makeView()) { all in
            for id in all.keys {
                all[id]?.version = id.text == "n2" ? "0.9.0" : "0.10.0"
                all[id]?.hashes[.tokens] = id.text == "n2" ? nil : "abc"
            }
        }
        #expect(status.issues.isEmpty && status.warnings == ["versions differ: 0.9.0 still runs on n2"])
    }

    @Test(
        arguments: [
            (["a", "b", "c"], []), (["a", "a", "b", "b", "c", "c"], []), (["a", "a", "a"], []), ([nil, nil, "a"], []),
            (["a", "a", "b"], ["a"]), (["a", "a", "b", "b"], ["a", "b"]), (["a", "b"], ["a", "b"]),
        ] as [([String?], [String])])
    func aZoneIsExposedIfItsLossWouldStopJobsOrEmptyKeys(zones: [String?], exposed: [String]) throws {
        let nodes = try zones.enumerated().map { PlacementNode(id: try #require(NodeID("n\($0)")), zone: $1) }
        let seed = PlacementSeed(clusterName: "shop")
        let order = PlacementOrder(nodes: nodes, replicas: 2, seed: seed)
        var status = status(try makeView())
        status.exposedZones = ZoneExposure.find(in: order, jobReplicas: 3, jobPartitions: 16, seed: seed)
        #expect(status.exposedZones.map(\.zone) == exposed && status.issues.isEmpty)
        #expect(status.warnings.count == min(exposed.count, 1))
        guard zones == ["a", "a", "b"] else { return }
        #expect(status.exposedZones[0].jobPartitions == 16 && status.exposedZones[0].cachePartitions > 0)
        #expect(status.warnings[0].hasPrefix("losing zone a would stop 16 job partitions and empty "))
    }

    @Test func aRemovedNodeIsDepartingWhileJobsCountOnIt() throws {
        var status = status(try makeView())
        #expect(try #require(StatusReport(text(status))).departing == [])
        status.holders = Set(["n1", "n4"].compactMap { NodeID($0) })
        #expect(try #require(StatusReport(text(status))).departing == ["n4"])
    }

    @Test func aHomeThatANearlyFullNodeDeclinesIsNotMoving() throws {
        var view = try makeView()
        let owners = view.snapshot.members.prefix(2).map(\.id)
        var partitionCounts = PartitionCounts()
        let offered = PartitionState(primary: owners[1], primaryEpoch: .none, complete: owners, owners: owners)
        partitionCounts.count(offered, 1, isDurableHome: true)
        view.partitions.partitionCounts = partitionCounts
        func issues(full: NodeID) -> [String] {
            status(view) { $0[full]?.warnings = [Diagnostic(.keptMemoryFull, "90")].sent(.warns) }.issues
        }
        #expect(issues(full: owners[0]).isEmpty && issues(full: owners[1]).count == 1)

        let unfilled = PartitionState(primary: owners[1], primaryEpoch: .none, complete: [owners[1]], owners: owners)
        partitionCounts.count(unfilled, 1, isDurableHome: true)
        partitionCounts.count(offered, 1)
        view.partitions.partitionCounts = partitionCounts
        #expect(issues(full: owners[0]) == ["2 partitions are not yet where they belong"])
    }

    @Test func nothingIsWrongWithAClusterThatIsWell() throws {
        let status = status(try makeView())
        #expect(status.issues.isEmpty && status.missing.isEmpty)
        let report = try #require(StatusReport(text(status)))
        #expect(report.isWell && report.nodes.map(\.id) == ["n1", "n2", "n3"] && report.generation == 4)
        #expect(report.nodes[1].http == "10.0.0.2:8080" && report.nodes[0].http == "127.0.0.1:8080")
        #expect(report.nodes.allSatisfy { $0.figures?.keys == 7 })
        #expect(report.text.contains("all is well"))
    }

    @Test(arguments: [
        (MemberState.suspect, "n2 is suspect"), (.unreachable, "n2 is unreachable"), (.left, "n2 has left"),
    ])
    func aMemberThatIsNotAliveIsNamed(state: MemberState, issue: String) throws {
        let status = status(try makeView([.alive, state, .alive])) { $0[NodeID("n2")!] = nil }
        #expect(status.issues == [issue])
        #expect(status.missing == [NodeID("n2")])
        let report = try #require(StatusReport(text(status)))
        #expect(!report.isWell && report.nodes[1].figures == nil && report.text.contains("degraded: \(issue)"))
    }

    @Test func aLivingMemberThatDoesNotAnswerIsNamed() throws {
        #expect(status(try makeView()) { $0[NodeID("n3")!] = nil }.issues == ["n3 did not answer"])
    }

    @Test func aNodeThatIsNotReadySaysWhy() throws {
        let status = status(try makeView()) { all in
            all[NodeID("n2")!]?.isReady = false
            all[NodeID("n2")!]?.reasons = ["serving draining"]
        }
        #expect(status.issues == ["n2 is not ready (it is stopping or was drained)"])
    }

    @Test func anotherRosterIsNamed() throws {
        let status = status(try makeView()) { all in
            all[NodeID("n3")!]?.rosterHash = "0000000000000000"
            all[NodeID("n3")!]?.generation = 3
        }
        #expect(status.issues == ["n3 has another roster, of generation 3"])
        let spread = RosterSpread(try #require(StatusReport(text(status))))
        #expect(!spread.isComplete && spread.behind == ["n3"] && spread.known == 2)
    }

    @Test func aRosterChangeDoesNotWaitForUnreachableNodes() throws {
        let status = status(try makeView([.alive, .alive, .unreachable])) { $0[NodeID("n3")!] = nil }
        let spread = RosterSpread(try #require(StatusReport(text(status))))
        #expect(spread.isComplete && spread.absent == ["n3"] && spread.text.contains("Not reachable: n3."))
    }

    @Test func aConditionIsAnIssue() throws {
        let view = try makeView(conditions: [(.clockAhead, "n2 is ahead")])
        #expect(status(view).issues == ["n2 is ahead"])
    }

    @Test func figuresOfALaterVersionAreReadAndHalfOnesAreNot() throws {
        let figures = figures(of: try makeView())
        var json = JSONWriter()
        json.object { json in
            figures.write(to: &json)
            json.member("laterFigure", 1)
        }
        #expect(NodeFigures(bytes: json.bytes) == figures)
        #expect(NodeFigures(bytes: Array(#"{"version":"1"}"#.utf8)) == nil)
        #expect(NodeFigures(bytes: Array("nonsense".utf8)) == nil)
    }
}
