package import Cluster
package import Web

/// The **protocol gate** keeps job files below version 6, which 0.4.0 cannot read, until no such node is left.
///
/// A node that has had a link of `Hello.versionWithGate` to every other node writes `gateKey` to the registry. The gate
/// is open on each node that has the key, and never shuts again: such a node refuses older peers. Backups leave the key
/// out, because it describes the nodes and not their data.
///
/// Running alone says nothing about later peers, and the package starts every new server alone. So a node without peers
/// writes the key only once it has steps, or is about to store the first.
extension RegistryView {
    /// The keys of all releases' gates begin with this.
    package static let gateKeyPrefix = "state/protocol"
    static let gateKey = gateKeyPrefix + "-8"
    /// Opens the gate of a peer that runs 0.4.0, which only asks whether this key exists.
    static let formerGateKey = gateKeyPrefix + "-7"

    package var isGateOpen: Bool { self[Self.gateKey] != nil }
}

extension NodeCluster {
    /// The problem to return for a request that needs the gate, or nil if the request may proceed.
    package var gateRefusal: Problem? { refusalOfGate(without: []) }

    private func refusalOfGate(without absent: [NodeID]) -> Problem? {
        guard !registry.view.isGateOpen else { return nil }
        let older = (shell?.peers(below: Hello.versionWithGate) ?? otherNodes).filter { !absent.contains($0) }
        guard !older.isEmpty else { return nil }
        let names = older.map(\.text).joined(separator: ", ")
        return Problem(
            .upgradePending, "This needs 0.5.0 or later on all nodes. Older, or not met yet: \(names).")
    }

    /// Opens the gate for good, if it may open. Call this before storing anything that an older node cannot read.
    ///
    /// - Parameter absent: nodes that an operator goes on without. They are refused if they turn out to be older.
    package func openGate(without absent: [NodeID] = [], completion: @escaping (Problem?) -> Void) {
        let refusal = refusalOfGate(without: absent)
        guard !registry.view.isGateOpen, refusal == nil else { return completion(refusal) }
        write(RegistryView.gateKey, Hello.versionWithGate) { outcome in
            do throws(Problem) { _ = try outcome.pending() } catch { return completion(error) }
            completion(nil)
        }
    }

    /// Called when the links or the registry have changed.
    func reviewGate() {
        guard let shell else { return }
        guard !registry.view.isGateOpen else { return shell.require(version: Hello.versionWithGate) }
        guard registry.peers != nil else { return }
        if registry.view[RegistryView.formerGateKey] == nil, !registry.isLost {
            write(RegistryView.formerGateKey, Hello.versionOldest) { _ in }
        }
        if !otherNodes.isEmpty { openGate { _ in } }
    }

    private var otherNodes: [NodeID] { view.snapshot.roster.nodes.map(\.id).filter { $0 != view.snapshot.own.id } }

    private func write(_ key: String, _ version: UInt16, completion: @escaping (RegistryOutcome) -> Void) {
        registry.change(key, to: Array("\(version)".utf8), by: "upgrade", completion: completion)
    }
}
