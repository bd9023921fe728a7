import Reactor

/// A breaker as a node describes it.
struct BreakerReport: Decodable {
    private struct Window: Decodable {
        let calls: Int
        let failures: Int
    }

    /// An operator's.
    private struct Override: Decodable {
        let reason: String
        let until: String?
    }

    private let name: String
    private let state: String
    private let nextProbe: String?
    private let reason: String?
    private let window: Window
    private let override: Override?

    /// The names and values in the member `name` of a breaker. They keep their source text, as a fallback is any JSON.
    static func settings(_ name: String, of value: JSONValue) -> [(String, String)] {
        guard var members = value.member(name)?.members else { return [] }
        var settings: [(String, String)] = []
        while let member = members.next() {
            settings.append((member.name.string ?? "", member.value.string ?? member.value.sourceText))
        }
        return settings
    }

    /// Fits a terminal of 80 columns. The name is last, so that a long one pushes nothing out of line.
    var row: [String] {
        let nameMax = 40
        let name = Terminal.plain(name)
        let colour: Terminal.Colour = state.contains("open") ? .red : state == "closed" ? .green : .yellow
        return [
            Terminal.coloured(state, colour), "\(window.failures) of \(window.calls)", probeTime ?? "-",
            name.count > nameMax ? name.prefix(nameMax - 1) + "…" : name,
        ]
    }

    var statusRows: [[String]] {
        var rows = [["name", Terminal.plain(name)], ["state", state]]
        if let probeTime { rows.append(["next probe", "in \(probeTime)"]) }
        if let until = override?.until { rows.append(["until", until]) }
        if let reason = override?.reason ?? reason, !reason.isEmpty { rows.append(["reason", Terminal.plain(reason)]) }
        rows.append(["failed", "\(window.failures) of \(window.calls) calls"])
        return rows
    }

    private var probeTime: String? { nextProbe.map { DurationText.approximate($0) } }
}
