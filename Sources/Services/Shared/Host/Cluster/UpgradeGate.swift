package import Cluster

/// A gate keeps off what an earlier release cannot read (Job rule 88). Its raw value is the version of the peer
/// protocol that it waits for. It is open on each node whose registry has its key, and never shuts again.
///
/// The key names the id of the jobs' manifest. The package starts every server alone, and the registry merges all keys,
/// so without the id a server that joins would open the gate of its new cluster.
package enum UpgradeGate: UInt16, CaseIterable, Sendable {
    /// Job tables 10. The previous release reads them, so this gate opens as soon as a node has met all others.
    case fairTurns = 13
    /// All that the previous release cannot read. It opens only with `tribe upgrade finish`, or when this release
    /// begins a cluster's jobs. Until then, the cluster can go back.
    case finish = 14

    fileprivate func key(manifestID: UInt64) -> String {
        "\(RegistryView.gateKeyPrefix)-\(rawValue)-\(String(manifestID, radix: 16))"
    }
}

extension RegistryView {
    /// The keys of all releases' gates begin with this. Backups leave them out, because they describe the nodes and not
    /// their data.
    package static let gateKeyPrefix = "state/protocol"

    package func isOpen(_ gate: UpgradeGate, manifestID: UInt64) -> Bool {
        self[gate.key(manifestID: manifestID)] != nil
    }
}

extension NodeCluster {
    /// The other nodes that keep a gate shut. One that is absent may come back with any release.
    package func obstacles(to gate: UpgradeGate) -> (older: [NodeID], absent: [NodeID]) {
        let nodes = view.snapshot.roster.nodes.map(\.id) + view.snapshot.departing.map(\.id)
        let others = Set(nodes).subtracting([view.snapshot.own.id]).sorted()
        return (
            others.filter { linkVersion(of: $0).map { $0 < gate.rawValue } ?? false },
            others.filter { linkVersion(of: $0) == nil }
        )
    }

    package func mayOpen(_ gate: UpgradeGate) -> Bool { obstacles(to: gate) == ([], []) }

    package func open(
        _ gates: [UpgradeGate], manifestID: UInt64, by author: String, completion: @escaping (RegistryOutcome) -> Void
    ) {
        let shut = gates.filter { !registry.view.isOpen($0, manifestID: manifestID) }
        registry.change(
            shut.map { ($0.key(manifestID: manifestID), Array("\($0.rawValue)".utf8)) }, by: author,
            completion: completion)
    }

    /// Refuses the nodes that a finished upgrade leaves behind, until this node stops.
    package func enforceUpgrade() { shell?.require(version: UpgradeGate.finish.rawValue) }
}
