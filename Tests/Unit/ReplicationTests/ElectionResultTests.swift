import Cluster
import Reactor
import Testing

@testable import Replication

/// Cache rules: elections, hidden entries, majority lease. n0 is the new primary, and asks for term 8.
struct ElectionResultTests {
    enum Node {
        /// It has voted. `complete` is the list in its configuration of `term`.
        case voted(complete: [Int], term: UInt64 = 7, hides: Version? = nil, isRead: Bool = false, lentTo: Int? = nil)
        /// It has voted, and knows no term.
        case blank(TermMemory.Past, isVacant: Bool = false)
        case silent
        case unreachable(ReplicaView.End? = nil)
    }

    struct Row: CustomTestStringConvertible {
        let testDescription: String
        let nodes: [Node]
        var elapsed = Interval.zero
        var isStopping = false
        let result: ElectionResult
        var reads: [Int]?

        init(
            _ name: String, _ nodes: [Node], after elapsed: Interval = .zero, isStopping: Bool = false,
            _ result: ElectionResult, reads: [Int]? = nil
        ) {
            testDescription = name
            self.nodes = nodes
            self.elapsed = elapsed
            self.isStopping = isStopping
            self.result = result
            self.reads = reads
        }
    }

    private static let start = MonotonicTime(milliseconds: 1_000)
    private static let wall = WallTime(milliseconds: 1_000_000)
    private static let old = Version(time: 5, node: 0)
    private static let untilNow = Version(time: wall.hybrid, node: .max)
    private static let untilSoon = Version(time: (wall + HybridClock.aheadMax).hybrid, node: .max)
    private static let inSync = Node.voted(complete: [0, 2])
    private static let behind = Node.voted(complete: [2])

    static let rows = [
        Row("a minority", [inSync, .silent, .unreachable()], .noQuorum),
        Row("a complete copy takes over", [inSync, inSync, .unreachable(.crash)], .serveAll),
        Row(
            "the old primary has a lease", [inSync, .voted(complete: [0, 2], lentTo: 2), .unreachable()], .waiting),
        Row(
            "that lease has ended", [inSync, .voted(complete: [0, 2], lentTo: 2), .unreachable()],
            after: .milliseconds(400), .serveAll),
        Row(
            "the holder of that lease has crashed",
            [inSync, .voted(complete: [0, 2], lentTo: 2), .unreachable(.crash)],
            .serveAll),
        Row(
            "a complete copy has yet to be read", [.voted(complete: [1]), .voted(complete: [1]), .unreachable(.crash)],
            .waiting, reads: [1]),
        Row(
            "a complete copy has been read",
            [.voted(complete: [1]), .voted(complete: [1], isRead: true), .unreachable(.crash)], .serveAll),
        Row(
            "a later term has dropped this copy",
            [.voted(complete: [0, 2], term: 6), behind, .unreachable(.crash)], .clear(through: untilNow)),
        Row("the only complete copy may yet vote", [behind, behind, .silent], .waiting),
        Row("it has not voted in time", [behind, behind, .silent], after: .seconds(5), .hide(through: untilSoon)),
        Row("it is cut off", [behind, behind, .unreachable()], .hide(through: untilSoon)),
        Row("it has stopped", [behind, behind, .unreachable(.goodbye)], .hide(through: untilNow)),
        Row("it has crashed", [behind, behind, .unreachable(.crash)], .clear(through: untilNow)),
        Row(
            "a node that stops clears nothing", [behind, behind, .unreachable(.crash)], isStopping: true,
            .hide(through: untilNow)),
        Row("a crashed voter confirms nothing", [inSync, .blank(.lost), .unreachable()], .clear(through: untilSoon)),
        Row("two of three have crashed", [inSync, .blank(.lost), .blank(.lost)], .clear(through: untilNow)),
        Row(
            "hidden entries stay hidden", [.voted(complete: [0], hides: old), .voted(complete: [0]), .unreachable()],
            .hide(through: old)),
        Row(
            "all are back, and are being read",
            [.voted(complete: [0], hides: old), .voted(complete: [0]), .voted(complete: [0])], .hide(through: old),
            reads: [0, 1, 2]),
        Row(
            "all have been read",
            [
                .voted(complete: [0], hides: old), .voted(complete: [0], isRead: true),
                .voted(complete: [0], isRead: true),
            ], .serveAll),
        Row("the first term", [.blank(.presumed), .blank(.presumed), .blank(.presumed)], .serveAll),
        Row(
            "a first term needs every node", [.blank(.presumed), .blank(.presumed), .unreachable()],
            .clear(through: untilSoon)),
        Row("a new cluster", Array(repeating: .blank(.lost, isVacant: true), count: 3), .serveAll),
        Row("the survivor of two", [.voted(complete: [0, 1]), .unreachable()], .serveAll),
        Row(
            "one of two has crashed, and may meet the other", [.blank(.lost), .unreachable()], .hide(through: untilSoon)
        ),
    ]

    @Test(arguments: rows) func theVotesDecide(row: Row) {
        let (election, situation) = Self.setUp(row)
        #expect(election.result(in: situation) == row.result)
        if let reads = row.reads { #expect(election.evidence(in: situation.view).nodesToRead == reads.map(Self.id)) }
    }

    @Test func hiddenEntriesKeepTheirBoundAndAreClearedAfterAMinute() {
        let row = Row("", [Self.behind, Self.behind, .unreachable()], .hide(through: Self.untilSoon))
        var (election, situation) = Self.setUp(row)
        var term = election.term(in: situation)
        #expect(term.opensAt == Self.start + HybridClock.aheadMax && term.backers.map(\.copy.node) == [Self.id(1)])

        term.configuration.hiddenThrough = Self.old
        situation.term = term
        election.majoritySince = Self.start
        situation.now = Self.start + .seconds(59)
        #expect(election.result(in: situation) == .hide(through: Self.old))
        situation.now = Self.start + .seconds(60)
        #expect(election.result(in: situation) == .clear(through: Self.old))
    }

    private static func id(_ index: Int) -> NodeID { NodeID("n\(index)")! }

    private static func setUp(_ row: Row) -> (Election, Election.Situation) {
        let ids = row.nodes.indices.map(id)
        let boot = BootID(rawValue: 1)
        let peers = row.nodes.indices.dropFirst().map { index in
            guard case .unreachable(let end) = row.nodes[index] else {
                return ReplicaView.Peer(id: ids[index], boot: boot, isPresent: true, link: 1)
            }
            return ReplicaView.Peer(id: ids[index], boot: boot, isPresent: false, end: end)
        }
        let responses = row.nodes.indices.map { response(of: row.nodes[$0], at: $0, voters: ids) }
        var election = Election(
            own: CopyID(node: ids[0], boot: boot), responses[0]!, peers: peers, at: start, pause: .zero)
        for index in row.nodes.indices.dropFirst() {
            guard let response = responses[index], let place = election.index(of: ids[index]) else { continue }
            election.note(response, at: place, readAfter: 0, now: start)
            if case .voted(_, _, _, true, _) = row.nodes[index] { election.noteRead(ids[index], link: 1, session: 1) }
        }
        election.majoritySince = start

        let view = ReplicaView(order: ids, copies: 2, peers: peers, isStopping: row.isStopping, termRules: .on)
        let situation = Election.Situation(
            view: view, term: nil, now: start + row.elapsed, wall: wall, isVacant: responses[0]!.isVacant,
            newestTime: 0,
            settings: ReplicationSettings())
        return (election, situation)
    }

    private static func response(of node: Node, at index: Int, voters: [NodeID]) -> VoteResponse? {
        switch node {
        case .silent, .unreachable: return nil
        case .blank(let past, let isVacant):
            var response = VoteResponse(termNumber: 8, memory: TermMemory(past: past))
            response.isVacant = isVacant
            return response
        case .voted(let complete, let term, let hides, _, let lentTo):
            var response = VoteResponse(termNumber: 8, memory: TermMemory(past: .kept))
            response.memory.termConfiguration = TermConfiguration(
                termNumber: term, edit: 1, complete: complete.map(id), voters: voters, hiddenThrough: hides)
            response.memory.holdsAll = complete.contains(index)
            response.isFromThisRun = true
            response.leaseHolders = lentTo.map { [id($0)] } ?? []
            response.leasesEndIn = 400
            return response
        }
    }
}
