package import Cluster
import Reactor
package import Settings

/// The cluster as this node sees it, for all its loops: a value that is replaced and never changed.
package struct ClusterView: Sendable {
    package var snapshot: ClusterSnapshot
    /// The version that each member reported.
    package var versions: [NodeID: String] = [:]
    package var partitions = PartitionSummary()
    /// Where this node listens, whatever the roster says of it.
    let http: String
    let resp: String

    /// Whether most members are alive or only suspect. A roster of one or two has no majority to lose.
    package var hasMajority: Bool { isMajority(\.isPresent) }

    /// The same without suspects, so it fails some seconds earlier.
    package var hasAliveMajority: Bool { isMajority { $0.state == .alive } }

    private func isMajority(_ counts: (Member) -> Bool) -> Bool {
        snapshot.members.count < 3 || snapshot.members.count(where: counts) * 2 > snapshot.members.count
    }

    /// A member's HTTP and Redis addresses.
    package func addresses(of id: NodeID) -> (http: String, resp: String) {
        guard id != snapshot.own.id, let node = snapshot.roster[id] else { return (http, resp) }
        return (node.address(port: node.http), node.address(port: node.resp))
    }
}

extension ClusterView {
    /// The view at startup, when all other nodes count as unreachable. With `tribe dev` it is a cluster of one.
    init(of settings: NodeSettings, _ identity: NodeIdentity, http: String, resp: String) {
        let own = identity.peer
        let roster = Roster(of: settings, own: own.id)
        let members = roster.nodes.map { node in
            let isOwn = node.id == own.id
            return Member(
                id: node.id, identity: isOwn ? own : nil,
                incarnation: isOwn ? Incarnation(startingAt: own.boot) : .none, state: isOwn ? .alive : .unreachable,
                lag: .zero, heardAgo: isOwn ? .zero : nil)
        }

        let others = Set(roster.nodes.map(\.id).filter { $0 != own.id })
        let placement = Placement(order: PlacementOrder(of: roster), skipping: others)
        snapshot = ClusterSnapshot(
            own: own, roster: roster, members: members, placement: placement, conditions: [],
            isJoined: others.isEmpty)
        self.http = http
        self.resp = resp
        partitions.isFilled = settings.ownNode == nil
    }
}

extension Roster {
    /// Builds the roster from the settings. Without a settings file it holds only this node, and its ports are unused.
    package init(of settings: NodeSettings, own: NodeID) {
        let alone = RosterNode(id: own, host: "127.0.0.1", peer: 0, http: 0, resp: 0)
        self.init(
            cluster: settings.cluster, generation: settings.generation,
            nodes: settings.roster.isEmpty ? [alone] : settings.roster, replicas: settings.replicas)
    }
}

extension MemberState {
    /// The state's name as clients see it.
    package var word: String {
        switch self {
        case .alive: "alive"
        case .suspect: "suspect"
        case .unreachable: "unreachable"
        case .left: "left"
        }
    }

    /// Follows the name of a member in a sentence.
    package var phrase: String { self == .left ? "has left" : "is \(word)" }
}

extension NodeUID {
    /// The id in UUID notation.
    package var text: String { UUIDText.text(high, low).text }
}
