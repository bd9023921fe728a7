/// Decides whether a node on a copied data directory has only moved, or belongs to a copy of the cluster, which must
/// not call the application again (job rule: clone check). A pure core.
package struct CloneCheck: Sendable {
    package enum Standing: UInt8, Sendable {
        /// The node's directory is where it was, so the cluster is the original.
        case own = 0
        /// The node proves nothing: its directory is new, or it knows that the cluster is a copy.
        case unsure = 1
        /// The node makes no pushes and fires no schedules.
        case copied = 2
    }

    package enum Verdict: Sendable {
        /// The directory counts as the node's own from now on.
        case accept
        /// Pause the whole cluster. Once that is stored, call `accept`.
        case markCluster
    }

    package private(set) var standing: Standing
    private var isMarking = false

    private let hadPeers: Bool

    /// - Parameter hadPeers: the directory was last used in a cluster.
    package init(_ standing: Standing, hadPeers: Bool = false) {
        self.standing = standing
        self.hadPeers = hadPeers
    }

    /// - Parameters:
    ///   - peers: for each other node of the roster, what it has reported, if anything.
    ///   - isMarked: the registry says that the cluster is a copy.
    ///   - hasAutomation: whether this node has pushes or schedules. Nil while that is unknown.
    package mutating func reconcile(peers: [Standing?], isMarked: Bool, hasAutomation: Bool?) -> Verdict? {
        switch standing {
        case .own: return nil
        case .unsure:
            if peers.contains(.own) || peers.allSatisfy({ $0 == .unsure }) { standing = .own }
            return nil
        case .copied:
            guard !isMarking else { return nil }
            if isMarked || peers.contains(.own) || peers.isEmpty && hasAutomation == false { return .accept }
            // A node that an old file has left alone may return to its cluster, and would bring the mark along.
            guard !peers.isEmpty || (hasAutomation == true && !hadPeers) else { return nil }
            // Nodes that were added to a copy must not save it from being a majority.
            isMarking = 1 + peers.count { $0 == .copied } > peers.count { $0 == nil }
            return isMarking ? .markCluster : nil
        }
    }

    package mutating func accept() { standing = .own }
}
