import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport
import Testing

/// Nodes that agree on where job partitions begin, with disks that forget what they have not kept yet.
private struct BootstrapNetwork {
    struct Node {
        var core: JobBootstrap
        var disk = JobBootstrap.Record()
    }

    let roster: Roster
    var nodes: [NodeID: Node] = [:]
    var random = SeededRandom(seed: 7)
    private var wires: [(from: NodeID, to: NodeID, question: JobManifestQuestion)] = []

    init(_ ids: [String]) {
        let members = ids.map { RosterNode(id: NodeID($0)!, host: "127.0.0.1", peer: 1, http: 2, resp: 3) }
        roster = Roster(cluster: "test", generation: 1, nodes: members, replicas: 2)
        for id in roster.nodes.map(\.id) { start(id) }
    }

    mutating func start(_ id: NodeID, uid: UInt64 = 1) {
        let disk = uid == 1 ? nodes[id]?.disk ?? JobBootstrap.Record() : JobBootstrap.Record()
        let own = PeerIdentity(id: id, uid: NodeUID(high: uid, low: 0), boot: BootID(rawValue: 1))
        let core = JobBootstrap(
            own: own, partitions: 16, seed: PlacementSeed(rawValue: 1), roster: roster,
            record: disk)
        nodes[id] = Node(core: core, disk: disk)
    }

    /// Links those nodes with each other, and lets them talk until nothing is left to say.
    mutating func link(_ ids: Set<NodeID>, uids: [NodeID: UInt64] = [:]) {
        for id in ids.sorted() {
            let linked = ids.subtracting([id]).map { ($0, NodeUID(high: uids[$0] ?? 1, low: 0)) }
            let directives = nodes[id]!.core.changed(
                roster, linked: Dictionary(uniqueKeysWithValues: linked), using: &random)
            perform(directives, of: id)
        }
        talk()
    }

    mutating func tick(_ ids: Set<NodeID>) {
        for id in ids.sorted() { perform(nodes[id]!.core.advance(using: &random), of: id) }
        talk()
    }

    mutating func talk() {
        while !wires.isEmpty {
            let (asking, id, question) = wires.removeFirst()
            let (answer, directives) = nodes[id]!.core.answer(question, from: asking)
            perform(directives, of: id)
            perform(nodes[asking]!.core.handleAnswer(id, question, answer, using: &random), of: asking)
        }
    }

    mutating func perform(_ directives: [JobBootstrapDirective], of id: NodeID) {
        for directive in directives {
            switch directive {
            case .keep:
                nodes[id]!.disk = nodes[id]!.core.record
                nodes[id]!.core.handleSaved(nodes[id]!.disk)
                perform(nodes[id]!.core.advance(using: &random), of: id)
            case .ask(let other, let question):
                // Each question passes its codec.
                guard let read = try? JobManifestQuestion(reading: question.bytes.span) else {
                    preconditionFailure("\(question) can't be read")
                }
                wires.append((id, other, read))
            case .changed: break
            }
        }
    }

    func manifest(_ id: NodeID) -> JobManifest? { nodes[id]!.core.manifest }
}

extension JobManifest {
    fileprivate var founders: [NodeID] { partitions.map(\.founder.id) }
}

struct JobBootstrapTests {
    private let a = NodeID("a")!
    private let b = NodeID("b")!
    private let c = NodeID("c")!

    @Test func jobsBeginOnceAllNodesHaveBeenUpTogether() throws {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([a, b])
        network.tick([a, b])
        #expect(network.manifest(a) == nil && network.nodes[a]!.core.missing == [c])
        network.link([a, b, c])
        let manifest = try #require(network.manifest(a))
        #expect(network.manifest(b) == manifest && network.manifest(c) == manifest)
        #expect(Set(manifest.founders) == [a, b, c])
    }

    @Test func aNodeAloneBeginsAtOnce() {
        var network = BootstrapNetwork(["a"])
        network.tick([a])
        #expect(network.manifest(a)?.founders == Array(repeating: a, count: 16))
    }

    @Test func aRestartOfAllKeepsTheRecord() {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([a, b, c])
        let before = network.manifest(a)
        for id in [a, b, c] { network.start(id) }
        #expect(network.manifest(b) == before)
        network.link([a, b, c])
        #expect(network.manifest(a) == before)
    }

    /// An empty disk is no permission to begin: the queues of the others would be doubled.
    @Test func aNodeThatWasWipedLearnsTheRecordFromTheOthers() throws {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([a, b, c])
        let before = try #require(network.manifest(b))
        network.start(a, uid: 2)
        network.tick([a])
        #expect(network.manifest(a) == nil)
        network.link([a, b], uids: [a: 2])
        #expect(network.manifest(a) == before)
    }

    @Test func partitionsGetNewLogsOnlyWhenAnOperatorSaysSo() throws {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([a, b, c])
        let before = try #require(network.manifest(a))
        network.link([a, b])
        network.link([c])
        network.tick([a, b])
        #expect(network.manifest(a) == before)
        let lost = JobPartitionID.all.filter { before[$0].founder.id == c }.map { ($0, a) }
        let directives = network.nodes[b]!.core.giveUp(
            [c], founders: Dictionary(uniqueKeysWithValues: lost), using: &network.random)
        network.perform(directives, of: b)
        network.tick([a, b])
        let after = try #require(network.manifest(a))
        #expect(network.manifest(b) == after && !after.founders.contains(c))
        for (old, new) in zip(before.partitions, after.partitions) {
            #expect((old.logID == new.logID) == (old.founder.id != c))
        }
        network.link([a, b, c])
        #expect(network.manifest(c) == after, "whoever returns learns of it")
    }

    @Test func jobsBeginWithoutANodeThatNeverCameWhenAnOperatorSaysSo() throws {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([b, c])
        network.tick([b, c])
        #expect(network.manifest(b) == nil)
        network.perform(network.nodes[c]!.core.giveUp([a], using: &network.random), of: c)
        network.tick([b, c])
        let manifest = try #require(network.manifest(b))
        #expect(network.manifest(c) == manifest && Set(manifest.founders) == [b, c])
        network.link([a, b, c])
        #expect(network.manifest(a) == manifest, "who comes late begins nothing of its own")
    }

    @Test func theFirstJobOfANodeThatHasJustJoinedOutranksNobody() {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([b, c])
        network.perform(network.nodes[a]!.core.giveUp([b, c], using: &network.random), of: a)
        network.perform(network.nodes[b]!.core.giveUp([a], using: &network.random), of: b)
        network.talk()
        network.link([a, b, c])
        #expect(network.manifest(a) != nil && network.manifest(a) != network.manifest(b))
        for now: MonotonicTime in [0, 2_000] {
            let use: [NodeID: JobUse] = [a: .unused, b: .unused, c: .unused]
            network.perform(network.nodes[a]!.core.resolveRivals(use, holders: [a], at: now), of: a)
        }
        network.talk()
        #expect(network.manifest(a) == network.manifest(b))
        for id in [b, c] {
            _ = network.nodes[id]!.core.resolveRivals(
                [a: .used, b: .unused, c: .unused], holders: [a, b, c], at: 2_001)
            #expect(network.nodes[id]!.core.outrankedBy.isEmpty)
        }
    }

    @Test func aNodeIsNotGivenUpLaterOnceTheOthersHaveNotAgreedInTime() throws {
        var network = BootstrapNetwork(["a", "b", "c"])
        network.link([a, b, c])
        let before = try #require(network.manifest(a))
        for id in [a, b, c] { network.link([id]) }
        #expect(network.nodes[a]!.core.giveUp([c], using: &network.random).isEmpty)
        network.nodes[a]!.core.stopGivingUp()
        network.link([a, b])
        network.tick([a, b])
        #expect(network.manifest(a) == before && network.manifest(b) == before)
    }
}
