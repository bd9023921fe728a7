package import Reactor

/// A node that has reached no peer since it started still serves, and the other nodes miss its writes. Nothing else
/// reveals this, because to this node the others just look down. So it raises a condition that names the likely cause.
///
/// So does a node that hears of a member only through others. The cluster then works, but not without those others.
extension ClusterCore {
    /// The time from startup, or from the first roster with peers, to the first warning. Long enough for a dial to time
    /// out.
    package static let isolationWarningDelay = Interval.seconds(5)
    /// The time between updates of the warning, whose cause may change.
    private static let isolationInterval = Interval.minutes(1)
    /// The most nodes that the warning names.
    private static let obstaclesMax = 3
    /// How long a present member may be without a link.
    package static let unlinkedPatience = Interval.seconds(10)
    /// The minimum time between two checks of all links. Membership's rounds wake the core often enough.
    private static let linkCheckInterval = Interval.seconds(1)

    mutating func watchIsolation(at now: MonotonicTime) {
        guard phase == .running, !wasLinked, !links.peers.isEmpty else {
            guard isolationDueAt != nil else { return }
            isolationDueAt = nil
            return setCondition(.isolated, nil)
        }
        guard let due = isolationDueAt else {
            isolationDueAt = now + Self.isolationWarningDelay
            return
        }
        guard due <= now else { return }
        isolationDueAt = now + Self.isolationInterval
        setCondition(.isolated, isolationText)
    }

    mutating func watchLinks(at now: MonotonicTime) {
        guard now >= linksCheckedAt + Self.linkCheckInterval else { return }
        linksCheckedAt = now
        let unlinked = members.filter {
            phase == .running && $0.isPresent && $0.id != own.id && links.peer($0.id) == nil
        }
        unlinkedSince = Dictionary(uniqueKeysWithValues: unlinked.map { ($0.id, unlinkedSince[$0.id] ?? now) })
        let overdue = links.peers.filter {
            unlinkedSince[$0.node.id].map { now >= $0 + Self.unlinkedPatience } ?? false
        }
        let causes = Self.causes(at: overdue).joined(separator: "; ")
        setCondition(.unlinked, overdue.isEmpty ? nil : "\(own.id) has no link to \(causes)")
    }

    private static func causes(at peers: [LinkTable.Peer]) -> [String] {
        let named = peers.prefix(obstaclesMax).map { peer in
            "\(peer.node.id): " + (peer.obstacle?.likelyCause(at: peer.node) ?? "no response yet")
        }
        return peers.count > obstaclesMax ? named + ["and \(peers.count - obstaclesMax) more"] : named
    }

    private var isolationText: String {
        var reasons: [String] = []
        if let host = links.roster[own.id], host.isLoopback, links.peers.contains(where: { !$0.node.isLoopback }) {
            reasons.append("other machines cannot reach this node at \(host.host): give it another host in the roster")
        }
        reasons += Self.causes(at: links.peers)
        return "this node has reached no other node since it started and serves alone; "
            + reasons.joined(separator: "; ")
    }
}

extension LinkObstacle {
    /// Tells the operator what happened and where to look.
    package func likelyCause(at node: RosterNode) -> String {
        switch self {
        case .dial(.refused):
            "nothing listens at \(node.peerAddress); the node may be down, or may listen on another address or port"
        case .dial(.unreachable): "\(node.host) does not resolve, or there is no route to it"
        case .dial(.timedOut): "\(node.peerAddress) does not answer; a firewall may block the port"
        case .dial(.handshake): "it has another secret; compare the secretFile of both nodes"
        case .closedUnheard: "it hangs up; one of the two nodes may have a secretFile and the other none"
        case .rejection(let rejection): rejection.likelyCause
        }
    }
}

extension LinkRejection {
    fileprivate var likelyCause: String {
        switch reason {
        case .wrongCluster: "it belongs to another cluster; compare \"cluster\" in the settings of both nodes"
        case .notInRoster, .rosterOutdated: "the two rosters differ; give both nodes the newest cluster.json"
        case .version: "it speaks another version of the protocol; compare the releases of both nodes"
        case .unknown, .leaving, .replaced, .uidConflict, .bootSuperseded, .wrongIdentity, .noControl, .closed,
            .malformed:
            detail
        }
    }
}
