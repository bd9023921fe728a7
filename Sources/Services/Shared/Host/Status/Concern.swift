package import Reactor

/// One entry of the list that `tribe status`, `tribe top`, the dashboard and the plain page print. `ConcernList` makes
/// that list on the node, so that no view merges anything itself.
package struct Concern: Equatable, Sendable {
    /// In the order of the list.
    package enum Severity: String, CaseIterable, Sendable {
        case critical, warning
        /// Some nodes have not said yet how they are, so no view may say that all is well.
        case unknown
        /// Nothing is at risk.
        case note
    }

    package var severity: Severity
    package let text: String
    /// Plain text. Nil for a kind of diagnostic that only another release knows.
    package var remedy: String?
    /// Whether it makes the status `degraded`, and so fails `tribe status`.
    package var degrades = false
    /// The health check that found it, its alert rule, and the node, queue or breaker that it is about. The dashboard
    /// makes its link from these.
    package var check: String?
    package var rule: String?
    package var subject: String?
    /// Another source that reports one of these topics reports the same thing. Not part of the JSON.
    package var topics: Set<Topic> = []

    package enum Topic: Hashable, Sendable {
        case absence(node: String)
        /// A name in `tribe_condition`.
        case condition(String)
        case jobMajority
        case jobCopies
        case jobStore
    }

    package init(_ severity: Severity, _ text: String, remedy: String? = nil, degrades: Bool = false) {
        self.severity = severity
        self.text = text
        self.remedy = remedy
        self.degrades = degrades
    }

    /// The text of a diagnostic, with the remedy and topics of its kind, if that is known.
    init(_ text: String, of kind: DiagnosticKind?, _ effect: DiagnosticKind.Effect) {
        switch effect {
        case .degradesNode, .degradesCluster: self.init(.warning, text, degrades: true)
        case .warns: self.init(.warning, text)
        case .hindersGrowth, .informs: self.init(.note, text)
        }
        guard let kind else { return }
        remedy = kind.plainRemedy
        topics = Set(kind.conditions.map { .condition($0.rawValue) } + [kind.topic].compactMap(\.self))
    }
}

// MARK: - JSON

extension Concern {
    /// Returns nil if it has no text. A severity of a later release counts as a warning.
    package init?(_ value: JSONValue) {
        guard let text = value.member("text")?.string else { return nil }
        self.init(
            value.member("severity")?.string.flatMap(Severity.init) ?? .warning, text,
            remedy: value.member("remedy")?.string, degrades: value.member("degrades")?.boolean ?? false)
    }

    fileprivate func write(to json: inout JSONWriter) {
        json.member("severity", severity.rawValue)
        json.member("text", text)
        json.member("degrades", degrades)
        for case (let name, let text?) in [("remedy", remedy), ("check", check), ("rule", rule), ("subject", subject)] {
            json.member(name, text)
        }
    }
}

extension [Concern] {
    /// Reads the member `concerns`.
    package init(in document: JSONValue) {
        var elements = document.member("concerns")?.elements
        self = []
        while let element = elements?.next() { if let concern = Concern(element) { append(concern) } }
    }

    /// Writes the member `concerns`.
    package func write(to json: inout JSONWriter) {
        json.array("concerns") { json in for concern in self { json.object(concern.write) } }
    }

    /// A health status in words that this list does not contradict. The score leaves most warnings out.
    package func qualifying(_ health: String) -> String {
        guard health == "healthy", !areHarmless else { return health }
        return contains(where: \.degrades) ? "degraded" : "healthy with warnings"
    }

    /// Whether a view may say that all is well.
    package var areHarmless: Bool { allSatisfy { $0.severity == .note } }
}
