package import Cluster

/// Chooses the path for job messages to each other node: over their link, or through a third node while that link is
/// down or silent (job rule: relays). A pure core.
package struct JobPaths: Sendable {
    package enum Path: Hashable, Sendable {
        case direct
        case through(NodeID)
    }

    /// Nodes without a path are unreachable.
    package private(set) var paths: [NodeID: Path] = [:]
    /// For each linked node, the seconds since a report came over the link.
    private var silence: [NodeID: Int] = [:]

    /// Reports come once a second. A link that drops all packets takes much longer to close.
    private static let silenceMax = 3

    package init() {}

    /// Whether reports of that node arrive over its link.
    package func hasDirectContact(_ node: NodeID) -> Bool { (silence[node] ?? .max) < Self.silenceMax }

    package mutating func recordContact(_ node: NodeID) { silence[node] = 0 }

    /// Once a second.
    package mutating func tick() { silence = silence.mapValues { min($0 + 1, Self.silenceMax) } }

    /// Returns the nodes whose path has changed: messages to and from them may have been lost.
    ///
    /// - Parameters:
    ///   - present: the other nodes that at least one node hears.
    ///   - unheard: for each node that can pass messages on, the nodes that it does not hear.
    package mutating func choose(linked: Set<NodeID>, present: [NodeID], unheard: [NodeID: [NodeID]]) -> [NodeID] {
        silence = Dictionary(uniqueKeysWithValues: linked.map { ($0, silence[$0] ?? 0) })
        let before = paths
        paths = Dictionary(uniqueKeysWithValues: linked.map { ($0, .direct) })
        for node in present where !hasDirectContact(node) {
            let relays = unheard.filter { hasDirectContact($0.key) && !$0.value.contains(node) }.map {
                Path.through($0.key)
            }
            if let path = before[node], relays.contains(path) {
                paths[node] = path
            } else if let relay = unheard.keys.filter({ relays.contains(.through($0)) }).min() {
                paths[node] = .through(relay)
            }
        }
        return Set(before.keys).union(paths.keys).filter { before[$0] != paths[$0] }.sorted()
    }
}
