import Host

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
        case .orderedTypes, .stringEdits: 8
        }
    }
}
