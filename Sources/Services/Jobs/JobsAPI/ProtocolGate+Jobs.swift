import Host
import Reactor
import Web

extension ProtocolGate {
    /// The gate that job tables of this version wait for. Nil if every release that may join can read them.
    init?(tables version: Int) {
        guard let gate = Self.allCases.last(where: { $0.tablesVersion <= version }) else { return nil }
        self = gate
    }

    /// The version of job tables that all nodes can read once it is open.
    var tablesVersion: Int {
        switch self {
        case .stepEvents: 6
        case .strictTurns: 7
        case .orderedTypes: 8
        case .families: 9
        }
    }
}

extension JobExchange {
    func isOpen(_ gate: ProtocolGate) -> Bool { LoopParts.of(exchange.loop).registry.view.isOpen(gate) }

    /// Calls `body` once the gate is open, or responds with the reason why it stays shut.
    func pass(_ gate: ProtocolGate, _ body: @escaping @Sendable () -> Void) {
        guard !isOpen(gate) else { return body() }
        perform {
            try await jobs.open(gate)
            if exchange.isAnswerable { body() }
        }
    }
}

extension JobService {
    func refusal(at gate: ProtocolGate) -> Problem? { LoopParts.of(loop).nodeCluster.gateRefusal(gate) }

    func open(_ gate: ProtocolGate) async throws {
        if let refusal = refusal(at: gate) { throw refusal }
        let problem = await awaitCallback { done in LoopParts.of(loop).nodeCluster.openGate(gate, completion: done) }
        if let problem { throw problem }
    }
}
