package import Cluster

/// A **protocol gate** keeps features off that an older release cannot read, until no such node is left. Its raw value
/// is the version of the peer protocol that it waits for.
///
/// A node that has had a link of that version to every other node writes the gate's key to the registry. The gate is
/// open on each node that has the key, and never shuts again: such a node refuses older peers. Backups leave the key
/// out, because it describes the nodes and not their data.
///
/// Running alone says nothing about later peers, and the package starts every new server alone. So a node without peers
/// writes the keys only once a job partition is used.
///
/// Every peer of this release is past these gates, so no feature waits for them. They are still written, because the
/// previous release reads them. `UpgradeGate` is the one that features of this release wait for.
package enum ProtocolGate: UInt16, CaseIterable, Sendable {
    /// Job files of version 6.
    case stepEvents = 8
    /// Job files of version 7.
    case strictTurns = 9
    /// Job files of version 8.
    case orderedTypes = 10
    /// Job files of version 9.
    case families = 11

    package static let latest = families

    fileprivate var key: String { "\(RegistryView.gateKeyPrefix)-\(rawValue)" }
}

extension RegistryView {
    /// The keys of all releases' gates begin with this.
    package static let gateKeyPrefix = "state/protocol"

    package func isOpen(_ gate: ProtocolGate) -> Bool { self[gate.key] != nil }
}

extension NodeCluster {
    /// Opens for good each gate whose version all other nodes speak. `completion` is called once the keys are written,
    /// or could not be.
    ///
    /// - Parameter absent: nodes that an operator goes on without. They are refused if they turn out to be older.
    package func openGates(without absent: [NodeID] = [], completion: @escaping () -> Void = {}) {
        let due = ProtocolGate.allCases.filter { gate in
            !registry.view.isOpen(gate)
                && (shell?.peers(below: gate.rawValue) ?? otherNodes).allSatisfy(absent.contains)
        }
        registry.change(due.map { ($0.key, Array("\($0.rawValue)".utf8)) }, by: "upgrade") { _ in completion() }
    }

    /// Refuses the peers that the registry rules out: those that an open gate leaves behind, and after a restore those
    /// that the roster does not list. They may be the lost cluster, whose roster is newer and whose data is older.
    func enforceRegistry() {
        if let gate = ProtocolGate.allCases.last(where: registry.view.isOpen) { shell?.require(version: gate.rawValue) }
        shell?.acceptsIntroductions = registry.view.lastRestore == nil
    }

    /// Called when the links have changed.
    func reviewGates() {
        guard shell != nil, registry.peers != nil, !otherNodes.isEmpty else { return }
        openGates()
    }

    var otherNodes: [NodeID] { view.snapshot.roster.nodes.map(\.id).filter { $0 != view.snapshot.own.id } }
}
