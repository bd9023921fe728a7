import Host
import Reactor
import RedisCommands
import Settings
import Web

// A node of 0.7.0 cannot read a JSON document, so the commands that create one wait for the protocol gate. The node
// that takes the command checks it, since a gate that is open anywhere proves that all nodes are new enough.
extension CommandExecutor {
    /// Whether the command may run only after `openGate`.
    @inline(__always)
    func needsGate(_ command: Command) -> Bool { command.flags.contains(.createsDocument) && !isGateOpen }

    var isGateOpen: Bool {
        hasSeenOpenGate =
            hasSeenOpenGate || node.settings.isDevelopment || LoopParts.of(loop).registry.view.isOpen(.documents)
        return hasSeenOpenGate
    }

    /// For a script, which may try again and again. One attempt is under way at a time.
    func openGateSoon() {
        guard !exchange(&isOpeningGate, with: true) else { return }
        openGate { [self] _ in isOpeningGate = false }
    }

    /// Calls `completion` on this loop, with an error unless the gate is open then.
    func openGate(completion: @escaping @Sendable (CommandError?) -> Void) {
        let first = node.group.loops[0]
        let finish: @Sendable (Problem?) -> Void = { [self] problem in
            let error = problem.map { CommandError("ERR JSON documents cannot be created yet. \($0.detail)") }
            loop.execute { [self] in
                if error == nil { hasSeenOpenGate = true }
                completion(error)
            }
        }
        first.execute {
            let cluster = LoopParts.of(first).nodeCluster
            if let refusal = cluster.gateRefusal(.documents) { return finish(refusal) }
            cluster.openGate(.documents, completion: finish)
        }
    }
}

extension CommandError {
    /// A script cannot wait.
    static let gateOpening = CommandError(
        "ERR JSON documents are being turned on, which needs 0.8.0 or later on all nodes: try again")
}
