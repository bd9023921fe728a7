package import Cluster

/// What a `Forwarder` knows of the other nodes, apart from its routes.
package struct ForwardPeers: Equatable, Sendable {
    package struct Peer: Equatable, Sendable {
        package let id: NodeID
        package let isSuspect: Bool
        /// See `ClusterSnapshot.speaksLatest`.
        let speaksLatest: Bool

        package init(_ id: NodeID, isSuspect: Bool = false, speaksLatest: Bool = true) {
            self.id = id
            self.isSuspect = isSuspect
            self.speaksLatest = speaksLatest
        }
    }

    /// The nodes that are present and have a link.
    package let linked: [Peer]
    /// The nodes of the roster that are unreachable or have left.
    package let absent: [NodeID]

    package init(linked: [Peer] = [], absent: [NodeID] = []) {
        self.linked = linked
        self.absent = absent
    }

    package init(_ snapshot: ClusterSnapshot) {
        let present = (snapshot.members + snapshot.departing).filter { $0.isPresent && snapshot.links[$0.id] != nil }
        linked = present.map {
            Peer($0.id, isSuspect: $0.state == .suspect, speaksLatest: snapshot.speaksLatest($0.id))
        }
        absent = snapshot.members.filter { !$0.isPresent }.map(\.id)
    }

    subscript(id: NodeID) -> Peer? { linked.first { $0.id == id } }
}
