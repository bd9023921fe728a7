package import Cluster
package import Web

/// A **protocol gate** keeps features off that an older release cannot read, until no such node is left. Its raw value
/// is the version of the peer protocol that it waits for.
///
/// A node that has had a link of that version to every other node writes the gate's key to the registry. The gate is
/// open on each node that has the key, and never shuts again: such a node refuses older peers. Backups leave the key
/// out, because it describes the nodes and not their data.
///
/// Running alone says nothing about later peers, and the package starts every new server alone. So a node without peers
/// writes the keys only once a job partition is used.
package enum ProtocolGate: UInt16, CaseIterable, Sendable {
    /// Job files of version 6, since 0.5.0.
    case stepEvents = 8
    /// Job files of version 7, since 0.6.0.
    case strictTurns = 9
    /// Job files of version 8, since 0.7.0.
    case orderedTypes = 10
    /// Job files of version 9, since 0.8.0.
    case families = 11

    /// Edits of strings in the logs of durable databases, and quick counts of keys.
    package static let stringEdits = families
    /// JSON documents in the cache.
    package static let documents = families
    package static let latest = families

    fileprivate var key: String { "\(RegistryView.gateKeyPrefix)-\(rawValue)" }
}

extension RegistryView {
    /// The keys of all releases' gates begin with this.
    package static let gateKeyPrefix = "state/protocol"

    package func isOpen(_ gate: ProtocolGate) -> Bool { self[gate.key] != nil }
}

extension NodeCluster {
    /// The problem to return for a request that needs `gate`, or nil if the request may proceed.
    package func gateRefusal(_ gate: ProtocolGate, without absent: [NodeID] = []) -> Problem? {
        guard !registry.view.isOpen(gate) else { return nil }
        let older = (shell?.peers(below: gate.rawValue) ?? otherNodes).filter { !absent.contains($0) }
        guard !older.isEmpty else { return nil }
        let names = older.map(\.text).joined(separator: ", ")
        let release = Hello.release(of: gate.rawValue)
        return Problem(.upgradePending, "This needs \(release) or later on all nodes. Older, or not met yet: \(names).")
    }

    /// Opens `gate` and the earlier ones for good, as far as they may open. Call this before storing anything that an
    /// older node cannot read. `completion` gets a problem unless `gate` is open.
    ///
    /// - Parameter absent: nodes that an operator goes on without. They are refused if they turn out to be older.
    package func openGate(_ gate: ProtocolGate, without absent: [NodeID] = [], completion: @escaping (Problem?) -> Void)
    {
        let refusal = gateRefusal(gate, without: absent)
        let due = ProtocolGate.allCases.filter {
            $0.rawValue <= gate.rawValue && !registry.view.isOpen($0) && gateRefusal($0, without: absent) == nil
        }
        registry.change(due.map { ($0.key, Array("\($0.rawValue)".utf8)) }, by: "upgrade") { outcome in
            do throws(Problem) { _ = try outcome.pending() } catch { return completion(error) }
            completion(refusal)
        }
    }

    /// Refuses the peers that an open gate leaves behind.
    func enforceGates() {
        if let gate = ProtocolGate.allCases.last(where: registry.view.isOpen) { shell?.require(version: gate.rawValue) }
    }

    /// Called when the links have changed.
    func reviewGates() {
        guard shell != nil, registry.peers != nil, !otherNodes.isEmpty else { return }
        openGate(.latest) { _ in }
    }

    private var otherNodes: [NodeID] { view.snapshot.roster.nodes.map(\.id).filter { $0 != view.snapshot.own.id } }
}
