package import Cluster

/// The **protocol gate** keeps features that 0.2.0 would get wrong switched off until no such node is left.
///
/// A node that has had a link of `Hello.versionWithGate` to every other node writes `gateKey` to the registry. The gate
/// is open on each node that has the key, and never shuts again: such a node refuses older peers. Backups leave the key
/// out, because it describes the nodes and not their data.
extension RegistryView {
    package static let gateKey = "state/protocol"

    package var isGateOpen: Bool { self[Self.gateKey] != nil }
}

extension NodeCluster {
    /// Whether another node runs 0.2.0 or older, or has not been met yet.
    package var mayHaveOlderNodes: Bool {
        !registry.view.isGateOpen && shell?.hasMetAll(at: Hello.versionWithGate) == false
    }

    /// Called when the links or the registry have changed.
    func reviewGate() {
        guard let shell else { return }
        guard !registry.view.isGateOpen else { return shell.require(version: Hello.versionWithGate) }
        guard registry.peers != nil, shell.hasMetAll(at: Hello.versionWithGate) else { return }
        registry.change(RegistryView.gateKey, to: Array("\(Hello.versionWithGate)".utf8), by: "upgrade") { _ in }
    }
}
