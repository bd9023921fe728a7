/// What a node's registry is worth to a peer that has lost its own.
package enum RegistryHealth: UInt8, Sendable {
    case sound = 0
    /// The node has started without a registry, and has not caught up yet.
    case new = 1
    case lost = 2
}

/// Decides whether this node has caught up with the registry of the others. A pure core.
///
/// A node that was replaced or away may not know that a token is revoked, so it must not let that token make others.
package struct RegistryComparisons {
    private typealias Comparison = (link: UInt64, health: RegistryHealth)

    /// For each peer, the number of the link over which a comparison last finished, and its standing then.
    private var finished: [NodeID: Comparison] = [:]

    package init() {}

    package var hasAny: Bool { !finished.isEmpty }

    package mutating func finish(with peer: NodeID, _ health: RegistryHealth, over link: UInt64) {
        finished[peer] = (link, health)
    }

    /// - Parameter links: the number of the current link to each other member that has one.
    package func isCaughtUp(members: Int, links: [NodeID: UInt64]) -> Bool {
        Self.isEnough(finished, members: members, links: links)
    }

    /// Whether a new node knows as much as the others. It learns nothing from a peer that has lost its registry.
    package func informsNewNode(members: Int, links: [NodeID: UInt64]) -> Bool {
        Self.isEnough(finished.filter { $0.value.health != .lost }, members: members, links: links)
    }

    /// Whether the peers have made up for this node's lost registry. It may have been the only other one to hold a
    /// revocation, so it does not count itself: it needs a sound majority, or all peers and a sound one among them.
    package func replacesLostRegistry(members: Int, links: [NodeID: UInt64]) -> Bool {
        let heard = finished.filter { links[$0.key] == $0.value.link }
        let sound = heard.count { $0.value.health == .sound }
        return sound * 2 > members || (sound > 0 && heard.count >= members - 1)
    }

    private static func isEnough(_ finished: [NodeID: Comparison], members: Int, links: [NodeID: UInt64]) -> Bool {
        switch members {
        case ...1: true
        // The survivor of two must still be able to revoke a token.
        case 2: !finished.isEmpty
        // Changes may have been missed while a link was down, so only the current links count.
        default: (links.count { finished[$0.key]?.link == $0.value } + 1) * 2 > members
        }
    }
}
