import Web

/// A `Trouble` that a service has now. It starts with the catalogue's effect and conditions, which the service may
/// change where they depend on how bad the trouble is.
package struct Finding: Sendable {
    let trouble: Trouble
    package let text: String
    package var effect: Trouble.Effect
    package var conditions: [Trouble.Condition]
    /// A further label of its gauge.
    package var label: (name: String, value: String)?

    /// - Parameter details: one for each `…` in the trouble's text.
    package init(_ trouble: Trouble, _ details: String...) { self.init(trouble, details: details) }

    init(_ trouble: Trouble, details: [String]) {
        let parts = trouble.text.split(separator: "…", omittingEmptySubsequences: false)
        assert(parts.count == details.count + 1, "\(details) do not fit '\(trouble.text)'")
        self.trouble = trouble
        text = zip(parts, details + [""]).map { String($0) + $1 }.joined()
        effect = trouble.effect
        conditions = trouble.conditions
    }
}

/// A finding as nodes tell it to each other.
package struct SentFinding: Equatable, Sendable {
    /// That of its trouble or its `ClusterCondition`.
    let name: String
    let text: String

    /// Another release may know troubles that this one does not.
    var trouble: Trouble? { Trouble.all.first { $0.name == name } }
}

extension [Finding] {
    func sent(_ effect: Trouble.Effect) -> [SentFinding] {
        filter { $0.effect == effect }.map { SentFinding(name: $0.trouble.name, text: $0.text) }
    }

    package func texts(_ effect: Trouble.Effect) -> [String] { filter { $0.effect == effect }.map(\.text) }

    /// Their samples of `tribe_condition`. A condition that does not hold is 0, unless it has labels or cannot occur.
    func gauges(hasDataDirectory: Bool) -> MetricFamily {
        var family = MetricFamily.conditions
        for condition in Trouble.Condition.allCases {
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
