package import Cluster

/// The checks behind `/readyz`. Some decide whether this node can serve, and the others only inform.
package struct NodeReadiness {
    struct Check {
        let name: String
        let detail: String
        let isMet: Bool
        /// Whether failing this check makes the node unready.
        let decides: Bool
    }

    private(set) var checks: [Check]

    package init(_ node: NodeContext, _ view: ClusterView) {
        let snapshot = view.snapshot
        let draining = node.isDraining || view.partitions.isLeaving
        let joined = snapshot.isJoined
        // New nodes may link to each other while the cluster refuses them. An established node ignores the refusal,
        // which then comes from a node with a stale roster.
        let isOutside = snapshot.isUnauthenticated || (snapshot.isUnknownToMember && !node.live.hasJobManifest)
        let refusal: String? =
            if isOutside {
                "refused: not in the other nodes' roster"
            } else if snapshot.isAstray {
                "refused: this node's clock disagrees with the majority"
            } else {
                nil
            }
        let isFilled = view.partitions.isFilled
        let absent = snapshot.members.filter { !$0.isPresent }
        let migration =
            node.live.hasOldData ? Check(name: "data", detail: "migrating", isMet: false, decides: true) : nil
        let isolation = snapshot.conditions.first { $0.0 == .isolated }.map {
            Check(name: "isolated", detail: $0.1, isMet: false, decides: false)
        }

        checks =
            [
                Check(name: "serving", detail: draining ? "draining" : "ok", isMet: !draining, decides: true),
                Check(
                    name: "joined", detail: refusal ?? (joined ? "ok" : "joining"), isMet: joined && refusal == nil,
                    decides: true),
                Check(name: "cache", detail: isFilled ? "ok" : "filling", isMet: isFilled, decides: true),
                Check(
                    name: "members",
                    detail: absent.isEmpty
                        ? "\(snapshot.members.count) present"
                        : absent.map { "\($0.id) \($0.state.phrase)" }.joined(separator: ", "),
                    isMet: absent.isEmpty, decides: false),
            ] + [migration, isolation].compactMap(\.self)
    }

    /// Also demands that the node hears most members. Not the default, which would take a last survivor out of service.
    package mutating func demandMajority(of members: [Member]) {
        let isMet = members.count(where: \.isPresent) * 2 > members.count
        checks.append(Check(name: "majority", detail: isMet ? "ok" : "no majority", isMet: isMet, decides: true))
    }

    /// For a node that has lost its registry.
    package mutating func noteThatNoTokenWorks() {
        checks.append(Check(name: "tokens", detail: "the registry is lost", isMet: false, decides: true))
    }

    package var isReady: Bool { checks.allSatisfy { $0.isMet || !$0.decides } }

    /// Why it is not ready.
    var reasons: [String] { checks.filter { !$0.isMet && $0.decides }.map { "\($0.name) \($0.detail)" } }

    /// The detail of the first check that makes the node unready, or "ok".
    package var word: String { checks.first { !$0.isMet && $0.decides }?.detail ?? "ok" }

    /// A line for each check.
    package var lines: String { checks.map { "[\($0.isMet ? "+" : "-")]\($0.name) \($0.detail)\n" }.joined() }
}
