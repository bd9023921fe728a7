package import Host
import Reactor
import Replication

/// The cluster's status, as reported by one node.
package struct StatusReport: Equatable {
    package struct Node: Equatable {
        package let id: String
        package let state: String
        let http: String
        let resp: String
        let zone: String?
        /// Nil if the node did not answer.
        package let figures: NodeFigures?
        /// Nil if the node that was asked is alone.
        let partitions: PartitionCounts.Share?
    }

    let isWell: Bool
    let issues: [String]
    let warnings: [String]
    let concerns: [Concern]
    package let nodes: [Node]
    let generation: Int
    package let rosterHash: String
    /// Partitions that are not yet where they belong.
    let moving: Int
    /// Removed nodes that are still handing over.
    let departing: [String]
    let backupAgeSeconds: Int?

    /// Fails if the bytes are not a status document.
    package init?(_ bytes: [UInt8]) {
        guard let document = try? JSONDocument(bytes) else { return nil }
        let root = document.root
        guard let status = root.member("status")?.string, var elements = root.member("nodes")?.elements,
            let generation = root.member("generation")?.integer(as: Int.self),
            let rosterHash = root.member("rosterHash")?.string
        else { return nil }
        isWell = status == "ok"
        self.generation = generation
        self.rosterHash = rosterHash
        moving = root.member("moving")?.integer(as: Int.self) ?? 0
        departing = Self.texts(root.member("departing"))
        backupAgeSeconds = root.member("lastBackup")?.member("ageSeconds")?.integer(as: Int.self)
        issues = Self.texts(root.member("issues"))
        warnings = Self.texts(root.member("warnings"))
        concerns = [Concern](in: root)
        var nodes: [Node] = []
        while let node = elements.next() {
            var figures: NodeFigures?
            if let value = node.member("figures") { figures = NodeFigures(value) }
            func text(_ name: String) -> String { node.member(name)?.string ?? "-" }
            nodes.append(
                Node(
                    id: text("id"), state: text("state"), http: text("http"), resp: text("resp"),
                    zone: node.member("zone")?.string.map { Terminal.printable($0, keeping: "") }, figures: figures,
                    partitions: PartitionCounts.Share(node.member("partitions"))))
        }
        self.nodes = nodes
    }

    private static func texts(_ value: JSONValue?) -> [String] {
        guard var elements = value?.elements else { return [] }
        var texts: [String] = []
        while let element = elements.next() { texts.append(Terminal.printable(element.string ?? "")) }
        return texts
    }

    /// Fits a terminal of 80 columns, unless names are long. All else is in the JSON. Zones come last, since
    /// scripts may count the columns.
    var text: String {
        let hasZones = nodes.contains { $0.zone != nil }
        let header =
            ["NODE", "STATE", "KEYS", "PRIMARY", "REPLICA", "MEMORY", "UP", "HTTP", "REDIS"]
            + (hasZones ? ["ZONE"] : [])
        let rows = nodes.map { node in
            let colour: Terminal.Colour = node.state == "alive" ? .green : .red
            let port = node.resp.split(separator: ":").last.map(String.init) ?? node.resp
            return [node.id, Terminal.coloured(node.state, colour)] + Self.cells(node) + [node.http, port]
                + (hasZones ? [node.zone ?? "-"] : [])
        }
        let backup = backupAgeSeconds.map { ", last backup \(Self.uptime($0)) ago" } ?? ""
        return Terminal.table([header] + rows) + "\n\(versions), generation \(generation)\(backup)\n"
            + verdictLines.map { $0 + "\n" }.joined()
    }

    var warningLines: String { warnings.map { Terminal.wrapped($0, label: "warning: ") + "\n" }.joined() }

    private static func cells(_ node: Node) -> [String] {
        let shares = node.partitions.map { ["\($0.primaries)", "\($0.copies)"] } ?? ["-", "-"]
        guard let figures = node.figures else { return ["-"] + shares + ["-", "-"] }
        let share = figures.memoryUsed * 100 / max(figures.memoryBudget, 1)
        return ["\(figures.keys)"] + shares + ["\(share)%", uptime(figures.uptimeSeconds)]
    }

    /// In the largest unit that it has one of.
    private static func uptime(_ seconds: Int) -> String {
        let units = [("d", 86_400), ("h", 3_600), ("m", 60)]
        guard let (name, length) = units.first(where: { seconds >= $0.1 }) else { return "\(seconds)s" }
        return "\(seconds / length)\(name)"
    }

    private var versions: String {
        let versions = Set(nodes.compactMap { $0.figures?.version }).sorted()
        return "version \(versions.isEmpty ? "unknown" : versions.joined(separator: " and "))"
    }

    /// The notes, the verdict with the reasons why the cluster is degraded, and then the other concerns.
    private var verdictLines: [String] {
        let degrading = concerns.filter(\.degrades).enumerated().flatMap { index, concern in
            concern.lines(label: index == 0 ? "degraded: " : "          ", colour: .red)
        }
        let others = concerns.filter { !$0.degrades }
        let verdict = concerns.areHarmless ? Terminal.coloured("all is well", .green) : "serving, with warnings"
        func lines(_ concerns: [Concern]) -> [String] { concerns.flatMap { $0.lines(label: "\($0.severity): ") } }
        return lines(others.filter { $0.severity == .note }) + (isWell ? [verdict] : degrading)
            + lines(others.filter { $0.severity != .note })
    }
}

extension PartitionCounts.Share {
    /// Fails if the value or one of its numbers is missing.
    fileprivate init?(_ value: JSONValue?) {
        guard let primaries = value?.member("primary")?.integer(as: Int.self),
            let copies = value?.member("copy")?.integer(as: Int.self),
            let unfilled = value?.member("unfilled")?.integer(as: Int.self)
        else { return nil }
        self.init(primaries: primaries, copies: copies, unfilled: unfilled)
    }
}
