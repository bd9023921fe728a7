/// Decides whether this node has caught up with the registry of the others. A pure core.
///
/// A node that was replaced or away may not know that a token is revoked, so it must not let that token make others.
package struct RegistryComparisons {
    /// For each peer, the number of the link over which a comparison last finished.
    private var finished: [NodeID: UInt64] = [:]

    package init() {}

    package var hasAny: Bool { !finished.isEmpty }

    package mutating func finish(with peer: NodeID, over link: UInt64) { finished[peer] = link }

    /// - Parameter links: the number of the current link to each other member that has one.
    package func isCaughtUp(members: Int, links: [NodeID: UInt64]) -> Bool {
        switch members {
        case ...1: true
        // The survivor of two must still be able to revoke a token.
        case 2: hasAny
        // Changes may have been missed while a link was down, so only the current links count.
        default: (links.count { finished[$0.key] == $0.value } + 1) * 2 > members
        }
    }
}
