package import Cluster

/// The gate of job tables 10. Until it is open, a cluster can go back to 0.9.0 (Job rule 88).
///
/// Unlike a `ProtocolGate`, it opens only with `tribe upgrade finish`, or when this release begins a cluster's jobs.
/// Its key names the id of the jobs' manifest. The package starts every server alone, and the registry merges all keys,
/// so without the id a server that joins would open the gate of its new cluster.
package struct UpgradeGate: Sendable {
    fileprivate static let version = Hello.versionWithFairTurns

    fileprivate let key: String

    package init(manifestID: UInt64) {
        key = "\(RegistryView.gateKeyPrefix)-\(Self.version)-\(String(manifestID, radix: 16))"
    }
}

extension RegistryView {
    package func isOpen(_ gate: UpgradeGate) -> Bool { self[gate.key] != nil }
}

extension NodeCluster {
    /// The other nodes that keep an `UpgradeGate` shut. One that is absent may come back with any release.
    package var upgradeObstacles: (older: [NodeID], absent: [NodeID]) {
        let nodes = Set(otherNodes + view.snapshot.departing.map(\.id)).subtracting([view.snapshot.own.id]).sorted()
        return (
            nodes.filter { linkVersion(of: $0).map { $0 < UpgradeGate.version } ?? false },
            nodes.filter { linkVersion(of: $0) == nil }
        )
    }

    package func open(_ gate: UpgradeGate, by author: String, completion: @escaping (RegistryOutcome) -> Void) {
        registry.change(gate.key, to: Array("\(UpgradeGate.version)".utf8), by: author, completion: completion)
    }

    /// Refuses the nodes that an open `UpgradeGate` leaves behind, until this node stops.
    package func enforceUpgrade() { shell?.require(version: UpgradeGate.version) }
}
