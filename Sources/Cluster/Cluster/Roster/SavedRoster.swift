/// Decides whether a starting node may use the roster in its data directory.
///
/// A data directory may be a copy, started at other addresses for a drill. With the saved roster it would dial the
/// cluster that it came from, and take its twin's place there.
package enum SavedRoster: Hashable, Sendable {
    /// The node has not moved, so the saved roster applies unless the file has a higher generation.
    case valid
    /// The node has moved, so only the file applies.
    case void
    /// Like `void`, but all nodes have new addresses without a higher generation. The cluster may be a copy, which must
    /// not repeat the pushes of its original. `DirectoryPlace` finds the other copies.
    case copied(AddressChange)
    /// The file moves this node but not all others, without a higher generation. The node must not start.
    case ambiguous(formerAddress: String)

    package init(_ kept: Roster, file: Roster, own: NodeID) {
        let former = kept[own]?.peerAddress
        let addresses = Set(kept.nodes.map(\.peerAddress))
        if former == file[own]?.peerAddress {
            self = .valid
        } else if !file.nodes.contains(where: { addresses.contains($0.peerAddress) }) {
            let hasPeers = kept.nodes.count > 1 && file.nodes.count > 1 && kept[own]?.peer != 0
            if hasPeers, file.generation <= kept.generation {
                // A removed node has no address of its own in the saved roster.
                let new = (file[own] ?? file.nodes[0]).peerAddress
                self = .copied(AddressChange(from: former ?? kept.nodes[0].peerAddress, to: new))
            } else {
                self = .void
            }
        } else if let former {
            self = file.generation > kept.generation ? .void : .ambiguous(formerAddress: former)
        } else {
            self = .valid
        }
    }
}
