package import ArgumentParser
package import Host
import Reactor
import Replication

/// `tribe status`: how the nodes of a cluster are.
package struct StatusCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the nodes of a cluster and any problems.",
        discussion: """
            Any node answers for the whole cluster, and names nodes that do not reply within a second. Exits with 0 if \
            all is well or there are only warnings, with 1 if a node is down, not ready or silent, and with 3 if the \
            node you asked does not answer, or --wait runs out of time.

            EXAMPLES
              tribe status
              tribe status --url http://10.0.0.5:8080 --json
              tribe status --wait ready --timeout 30s        wait until this node serves
              tribe status --wait all --timeout 30s          wait until all is well
            """)

    enum Condition: String, ExpressibleByArgument, CaseIterable {
        case ready, all
    }

    @Option(
        help: ArgumentHelp("Wait until this node or all nodes are ready, at most --timeout.", valueName: "ready or all")
    )
    var wait: Condition?

    @OptionGroup var options: ClientOptions

    private static let waitDefault = "30s"
    /// Milliseconds.
    private static let attemptTimeMin = 1_500
    static let path = "/v1/cluster/status"

    package init() {}

    package func run() throws {
        try reportingFailures {
            let body = try wait.flatMap(waitUntil) ?? options.client().request("GET", Self.path).body
            guard let report = StatusReport(body) else {
                throw CommandFailure(kind: .negative, message: "the answer to \(Self.path) cannot be read")
            }
            if options.json {
                Terminal.print(json: body)
            } else {
                HostProcess.writeToStandardOutput(report.text)
            }
            if !report.isWell { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    /// Returns the status that met `.all`, since a later one may differ.
    private func waitUntil(_ condition: Condition) throws -> [UInt8]? {
        var client = try options.client()
        let wait = try ClientOptions.milliseconds(options.timeout ?? Self.waitDefault, of: "--timeout")
        var latest: String?
        var status: [UInt8]?
        // Whether all is well is a question to every node, which has enough to do as it starts.
        let isMet = try Polling(for: wait, every: condition == .all ? 200 : 10).until { left in
            client.timeout = left
            do throws(CommandFailure) {
                let answer = try client.ask("GET", condition == .all ? Self.path : "/readyz")
                if condition == .all { status = answer.body }
                latest = try obstacle(to: condition, in: answer)
                return latest == nil
            } catch {
                guard error.kind == .unreachable else { throw error }
                // The last attempts have too little time to say anything new.
                if left > Self.attemptTimeMin || latest == nil { latest = error.message }
                return false
            }
        }
        guard isMet else {
            let nodes = client.addresses.all.joined(separator: ", ")
            let time = DurationText.render(.milliseconds(wait))
            let subject = condition == .all ? "the cluster of \(nodes)" : nodes
            throw CommandFailure(
                kind: .unreachable, message: "\(subject) was not ready in time (\(time)): \(latest ?? "")")
        }
        return status
    }

    /// Nil: the condition is met.
    private func obstacle(to condition: Condition, in answer: HTTPTransfer.Response) throws(CommandFailure) -> String? {
        switch condition {
        case .ready:
            let words = String(decoding: answer.body.prefix(200), as: UTF8.self).prefix { !$0.isNewline }
            return answer.status == 200 ? nil : "it answers \(answer.status) \(words)"
        case .all:
            // The node is busy, as one may be that has just started.
            if answer.status == 503 { return NodeClient.failure(answer).message }
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            guard let report = StatusReport(answer.body) else { return "the answer to \(Self.path) cannot be read" }
            return report.isWell ? nil : report.issues.joined(separator: "; ")
        }
    }
}

/// The cluster's status, as reported by one node.
package struct StatusReport: Equatable {
    package struct Node: Equatable {
        package let id: String
        package let state: String
        let http: String
        let resp: String
        let zone: String?
        /// Nil: it did not answer.
        package let figures: NodeFigures?
        /// Nil: the node that was asked has no others.
        let partitions: PartitionCensus.Share?
    }

    let isWell: Bool
    let issues: [String]
    let warnings: [String]
    let notes: [String]
    package let nodes: [Node]
    let generation: Int
    package let rosterHash: String
    /// Partitions that are not yet where they belong.
    let moving: Int
    /// Removed nodes that are still handing over. Nil from a node of 0.8.0.
    let departing: [String]?
    let backupAgeSeconds: Int?

    /// Nil: it is no such document.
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
        departing = root.member("departing") == nil ? nil : Self.texts(root.member("departing"))
        backupAgeSeconds = root.member("lastBackup")?.member("ageSeconds")?.integer(as: Int.self)
        issues = Self.texts(root.member("issues"))
        warnings = Self.texts(root.member("warnings"))
        notes = Self.texts(root.member("notes"))
        var nodes: [Node] = []
        while let node = elements.next() {
            var figures: NodeFigures?
            if let value = node.member("figures") { figures = NodeFigures(value) }
            func text(_ name: String) -> String { node.member(name)?.string ?? "-" }
            nodes.append(
                Node(
                    id: text("id"), state: text("state"), http: text("http"), resp: text("resp"),
                    zone: node.member("zone")?.string.map { Terminal.printable($0) }, figures: figures,
                    partitions: PartitionCensus.Share(node.member("partitions"))))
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
            ["NODE", "STATE", "KEYS", "PRIMARY", "COPY", "MEMORY", "UP", "HTTP", "REDIS"] + (hasZones ? ["ZONE"] : [])
        let rows = nodes.map { node in
            let colour: Terminal.Colour = node.state == "alive" ? .green : .red
            let port = node.resp.split(separator: ":").last.map(String.init) ?? node.resp
            return [node.id, Terminal.coloured(node.state, colour)] + Self.cells(node) + [node.http, port]
                + (hasZones ? [node.zone ?? "-"] : [])
        }
        let backup = backupAgeSeconds.map { ", last backup \(Self.uptime($0)) ago" } ?? ""
        let noteLines = notes.map { Terminal.wrapped($0, label: "note: ") + "\n" }.joined()
        return Terminal.table([header] + rows) + "\n\(versions), generation \(generation)\(backup)\n"
            + noteLines + "\(verdict)\n" + warningLines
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

    private var verdict: String {
        guard !isWell else {
            // A single node also has warnings about a second one, which do not count yet.
            let isAtRisk =
                nodes.count > 1 ? !warnings.isEmpty : nodes.contains { $0.figures?.warnings.isEmpty == false }
            return isAtRisk ? "serving, with warnings" : Terminal.coloured("all is well", .green)
        }
        let lines = issues.enumerated().map { index, issue in
            Terminal.wrapped(issue, label: index == 0 ? "degraded: " : "          ")
        }
        return Terminal.coloured(lines.joined(separator: "\n"), .red)
    }
}

extension PartitionCensus.Share {
    /// Nil: there is none, or a number is missing.
    fileprivate init?(_ value: JSONValue?) {
        guard let primaries = value?.member("primary")?.integer(as: Int.self),
            let copies = value?.member("copy")?.integer(as: Int.self),
            let unfilled = value?.member("unfilled")?.integer(as: Int.self)
        else { return nil }
        self.init(primaries: primaries, copies: copies, unfilled: unfilled)
    }
}
