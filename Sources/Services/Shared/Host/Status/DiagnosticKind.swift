/// A kind of problem that a service can report. `DiagnosticCatalogue.swift` states each one once. Its `Concern` in
/// every view, the gauge `tribe_condition` and the tables of docs/troubleshooting.md all come from there.
package struct DiagnosticKind: Sendable {
    package enum Effect: Sendable {
        /// Data of this node is missing or at risk. The text follows the node's id.
        case warns
        /// Like `warns`, but it makes the cluster degraded.
        case degradesNode
        /// Every node sees it, so only the node that was asked reports it, and without its id.
        case degradesCluster
        /// A use of a single node that stops working once there is a second one.
        case hindersGrowth
        /// Nothing is at risk. Only the node that was asked reports it.
        case informs
    }

    /// The names in `tribe_condition`, beside those of `ClusterCondition`. Each fires the alert `needs-attention`.
    package enum Condition: String, CaseIterable, Sendable {
        case copiesAway = "copies_away"
        case keptMemoryFull = "kept_memory_full"
        case cacheFull = "cache_full"
        case databaseRefuses = "group_refuses"
        case versionsAhead = "versions_ahead"
        case snapshotIncomplete = "snapshot_incomplete"
        case commandsRefused = "commands_refused"
        case revokedTokenUsed = "revoked_token_used"
        case settingsRejected = "settings_rejected"
        case certificateExpired = "certificate_expired"
        case certificateEnding = "certificate_ending"
    }

    /// Nodes know each other's diagnostics by it, so it never changes.
    let name: String
    let effect: Effect
    /// The text in `tribe status`. Each `…` stands for one detail of a `Diagnostic`.
    let text: String
    let conditions: [Condition]
    /// Replaces `text` in the manual, where that is little but gaps.
    let example: String?
    /// The operator's next step, as Markdown whose links lead to pages of the manual.
    let remedy: String
    /// The subject that this kind shares with a health check, beside its conditions.
    let topic: Concern.Topic?

    init(
        _ name: String, _ effect: Effect, _ text: String, sets conditions: Condition..., example: String? = nil,
        topic: Concern.Topic? = nil, remedy: String
    ) {
        self.name = name
        self.effect = effect
        self.text = text
        self.conditions = conditions
        self.example = example
        self.topic = topic
        self.remedy = remedy
    }

    /// The remedy for a terminal: `[pages](a.md#b)` becomes `pages (docs/a.md#b)`.
    var plainRemedy: String {
        let parts = remedy.split(separator: "](").map { $0.filter { $0 != "[" } }
        return String(parts.joined(separator: " (docs/"))
    }
}
