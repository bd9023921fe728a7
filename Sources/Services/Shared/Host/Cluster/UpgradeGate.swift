package import Cluster
import Reactor
package import Web

/// A gate keeps off what an earlier release cannot read (Job rule 88). Its raw value is the version of the peer
/// protocol that it waits for. It is open on each node whose registry has its key, and never shuts again.
///
/// The key names the id of the jobs' manifest. The package starts every server alone, and the registry merges all keys,
/// so without the id a server that joins would open the gate of its new cluster.
package enum UpgradeGate: UInt16, Sendable {
    /// Job tables 10. Only the previous release reads this key.
    case fairTurns = 13
    /// Job tables 11, and the move of database 0. A cluster with old data opens it by itself (Durable rule 12).
    case durableZero = 14
    /// All that the previous release cannot read. It opens only with `tribe upgrade finish`, or when a cluster of new
    /// nodes begins its jobs. Until then, the cluster can go back.
    case finish = 15

    /// The gates that are open in a finished cluster of the previous release.
    package static let earlier: [UpgradeGate] = [.fairTurns, .durableZero]

    fileprivate func key(manifestID: UInt64) -> String {
        "\(RegistryView.gateKeyPrefix)-\(rawValue)-\(String(manifestID, radix: 16))"
    }

    fileprivate func record(manifestID: UInt64) -> (key: String, value: [UInt8]?) {
        (key(manifestID: manifestID), Array("\(rawValue)".utf8))
    }
}

extension RegistryView {
    /// The keys of all releases' gates begin with this. Backups leave them out, because they describe the nodes and not
    /// their data.
    package static let gateKeyPrefix = "state/protocol"

    package func isOpen(_ gate: UpgradeGate, manifestID: UInt64) -> Bool {
        self[gate.key(manifestID: manifestID)] != nil
    }

    /// This key says that Redis database 0 is durable, and that no keys are left to move there (Durable rule 12).
    fileprivate static func movedKey(manifestID: UInt64) -> String {
        movedKeyPrefix + String(manifestID, radix: 16)
    }

    private static let movedKeyPrefix = "\(gateKeyPrefix)-zero-"

    package func hasMoved(manifestID: UInt64) -> Bool { self[Self.movedKey(manifestID: manifestID)] != nil }

    /// Whether any manifest has that key.
    package var hasAnyMoved: Bool { !entries(prefix: Self.movedKeyPrefix).isEmpty }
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

    package func open(
        _ gate: UpgradeGate, manifestID: UInt64, by author: String, completion: @escaping (RegistryOutcome) -> Void
    ) {
        registry.change([gate.record(manifestID: manifestID)], by: author, completion: completion)
    }

    /// Writes the keys even of gates that are open. With `hasMoved`, it also records that database 0 is durable.
    package func open(_ gates: [UpgradeGate], hasMoved: Bool, manifestID: UInt64) async -> RegistryOutcome {
        var records = gates.map { $0.record(manifestID: manifestID) }
        if hasMoved { records.append((RegistryView.movedKey(manifestID: manifestID), Array("true".utf8))) }
        return await awaitCallback { registry.change(records, by: "upgrade", completion: $0) }
    }

    /// Opens the gates for a cluster's first manifest, unless a node has old data. A new cluster has no release to go
    /// back to, unless a node runs that. An absent node has been given up with `tribe jobs begin`.
    ///
    /// Returns once every linked node has the keys: one that saw the manifest first would take the data for old.
    package func openGates(ofNewManifest id: UInt64) async {
        guard await databaseZero?.isClusterNew() ?? true else { return }
        let gates = UpgradeGate.earlier + (obstacles(to: .finish).older.isEmpty ? [.finish] : [])
        while !node.isDraining {
            let outcome = await open(gates, hasMoved: true, manifestID: id)
            guard case .done(let pending) = outcome, pending.contains(where: { view.snapshot.links[$0] != nil }) else {
                return
            }
            await loop.sleep(for: .milliseconds(100))
        }
    }

    /// Refuses the nodes that a finished upgrade leaves behind, until this node stops.
    package func enforceUpgrade() { shell?.require(version: UpgradeGate.finish.rawValue) }
}

/// The cache's part in gate 14, which makes Redis database 0 durable. Used on the first loop.
package protocol DatabaseZeroKeeping: AnyObject {
    /// Call it whenever the registry or the manifest may have changed. The id is nil unless this node's manifest is
    /// that of the cluster.
    func review(manifestID: UInt64?)
    /// Whether no linked node has old data.
    func isClusterNew() async -> Bool
}

extension Problem {
    /// The answer of a node that has `LiveSettings.hasOldData`.
    package static let oldData = Problem(.overloaded, "This node has old data to migrate: see tribe status.")
}
