import Web

/// A `DiagnosticKind` that a service has now. It starts with the catalogue's effect and conditions, which the service
/// may change where they depend on how bad the problem is.
package struct Diagnostic: Sendable {
    let kind: DiagnosticKind
    package let text: String
    package var effect: DiagnosticKind.Effect
    package var conditions: [DiagnosticKind.Condition]
    /// A further label of its gauge.
    package var label: (name: String, value: String)?

    /// - Parameter details: one for each `…` in the kind's text.
    package init(_ kind: DiagnosticKind, _ details: String...) { self.init(kind, details: details) }

    init(_ kind: DiagnosticKind, details: [String]) {
        let parts = kind.text.split(separator: "…", omittingEmptySubsequences: false)
        assert(parts.count == details.count + 1, "\(details) do not fit '\(kind.text)'")
        self.kind = kind
        text = zip(parts, details + [""]).map { String($0) + $1 }.joined()
        effect = kind.effect
        conditions = kind.conditions
    }
}

/// A diagnostic as nodes tell it to each other.
package struct SentDiagnostic: Equatable, Sendable {
    /// That of its kind or its `ClusterCondition`.
    let name: String
    let text: String

    /// Another release may know kinds that this one does not.
    var kind: DiagnosticKind? { DiagnosticKind.all.first { $0.name == name } }
}

extension [Diagnostic] {
    func sent(_ effect: DiagnosticKind.Effect) -> [SentDiagnostic] {
        filter { $0.effect == effect }.map { SentDiagnostic(name: $0.kind.name, text: $0.text) }
    }

    package func texts(_ effect: DiagnosticKind.Effect) -> [String] { filter { $0.effect == effect }.map(\.text) }

    /// Their samples of `tribe_condition`. A condition that does not hold is 0, unless it has labels or cannot occur.
    func gauges(hasDataDirectory: Bool) -> MetricFamily {
        var family = MetricFamily.conditions
        for condition in DiagnosticKind.Condition.allCases {
            let name = ("name", condition.rawValue)
            let present = filter { $0.conditions.contains(condition) }
            if condition == .revokedTokenUsed {
                for label in present.compactMap(\.label) { family.add(1, name, label) }
            } else if hasDataDirectory || condition != .snapshotIncomplete {
                family.add(present.isEmpty ? 0 : 1, name)
            }
        }
        return family
    }
}
