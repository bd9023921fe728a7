import Cluster
package import Reactor
import Settings
import Web

/// The figures that a node reports for `tribe status`.
package struct NodeFigures: Equatable, Sendable {
    package enum Compared: String, CaseIterable, Sendable {
        case tokens, pushKeys, settings

        var noun: String { self == .pushKeys ? "push keys" : rawValue }
    }

    package var version = TribeVersion.text
    var isReady = true
    /// Why it is not ready.
    var reasons: [String] = []
    /// See `DiagnosticKind.Effect.warns`.
    var warnings: [SentDiagnostic] = []
    /// See `DiagnosticKind.Effect.degradesNode`.
    var issues: [SentDiagnostic] = []
    /// Optional on the wire.
    var hashes: [Compared: String] = [:]
    /// A hash of each setting in its file, by key. Optional on the wire.
    var settingHashes: [String: String] = [:]
    package var uptimeSeconds = 0
    package var keys = 0
    /// Bytes.
    package var memoryUsed = 0
    package var memoryBudget = 0
    /// The worst lag of any loop since the node started, in milliseconds.
    var lagMax = 0
    var connections = 0
    /// The generation of the roster in force.
    var generation = 0
    package var rosterHash = ""
    /// The number of partitions that still need the node. Nil if it is not leaving, or has not counted them yet.
    package var needing: Int?
    /// See `NodeService.drainObstacles`.
    package var waitsFor: [String] = []

    /// Whether the node is drained or stopping.
    package var isLeaving: Bool { reasons.contains("serving draining") }

    /// The JSON that members exchange. Nodes ignore figures that they do not know.
    var bytes: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            write(to: &json)
            json.member("warningNames", texts: warnings.map(\.name))
            json.member("issueNames", texts: issues.map(\.name))
            json.object("settingHashes") { json in for (key, hash) in settingHashes { json.member(key, hash) } }
        }
        return json.bytes
    }

    func write(to json: inout JSONWriter) {
        json.member("version", version)
        json.member("ready", isReady)
        json.array("reasons") { json in for reason in reasons { json.string(reason) } }
        json.member("uptimeSeconds", uptimeSeconds)
        json.member("keys", keys)
        json.member("memoryUsed", memoryUsed)
        json.member("memoryBudget", memoryBudget)
        json.member("lagMaxMilliseconds", lagMax)
        json.member("connections", connections)
        json.member("generation", generation)
        json.member("rosterHash", rosterHash)
        if !warnings.isEmpty { json.member("warnings", texts: warnings.map(\.text)) }
        if !issues.isEmpty { json.member("issues", texts: issues.map(\.text)) }
        for kind in Compared.allCases { if let hash = hashes[kind] { json.member(kind.rawValue + "Hash", hash) } }
        if let needing { json.member("needing", needing) }
        if !waitsFor.isEmpty { json.member("waitsFor", texts: waitsFor) }
    }
}

extension NodeFigures {
    /// Parses the output of `write`. Returns nil if a required figure is missing.
    package init?(_ value: JSONValue) {
        func number(_ name: String) -> Int? { value.member(name)?.integer(as: Int.self) }
        func texts(_ name: String) -> [String] {
            guard var elements = value.member(name)?.elements else { return [] }
            var all: [String] = []
            while let element = elements.next() { all.append(element.string ?? "") }
            return all
        }
        func diagnostics(_ member: String, namedIn namesMember: String) -> [SentDiagnostic] {
            zip(texts(namesMember), texts(member)).map(SentDiagnostic.init)
        }

        guard let version = value.member("version")?.string, let isReady = value.member("ready")?.boolean,
            let uptimeSeconds = number("uptimeSeconds"), let keys = number("keys"),
            let memoryUsed = number("memoryUsed"), let memoryBudget = number("memoryBudget"),
            let lagMax = number("lagMaxMilliseconds"), let connections = number("connections"),
            let generation = number("generation"), let rosterHash = value.member("rosterHash")?.string
        else { return nil }

        self.version = version
        self.isReady = isReady
        reasons = texts("reasons")
        warnings = diagnostics("warnings", namedIn: "warningNames")
        issues = diagnostics("issues", namedIn: "issueNames")
        for kind in Compared.allCases { hashes[kind] = value.member(kind.rawValue + "Hash")?.string }
        var settings = value.member("settingHashes")?.members
        while let setting = settings?.next() { settingHashes[setting.name.string ?? ""] = setting.value.string }
        self.uptimeSeconds = uptimeSeconds
        self.keys = keys
        self.memoryUsed = memoryUsed
        self.memoryBudget = memoryBudget
        self.lagMax = lagMax
        self.connections = connections
        self.generation = generation
        self.rosterHash = rosterHash
        needing = number("needing")
        waitsFor = texts("waitsFor")
    }

    init?(bytes: [UInt8]) {
        guard let document = try? JSONDocument(bytes) else { return nil }
        self.init(document.root)
    }
}

extension NodeFigures {
    /// Collects the figures of every loop. Call it from a task on the first loop.
    static func gather(_ node: NodeContext, on loop: EventLoop) async -> NodeFigures {
        let readings = await LoopReading.gather(node)
        let view = LoopParts.of(loop).cluster.view
        let roster = view.snapshot.roster
        let readiness = NodeReadiness(node, view)

        var figures = NodeFigures()
        figures.isReady = readiness.isReady
        figures.reasons = readiness.reasons
        let diagnostics = node.services.diagnostics
        figures.warnings = diagnostics.sent(.warns)
        figures.issues = diagnostics.sent(.degradesNode)
        for case (.unlinked, let text) in view.snapshot.conditions {
            let text = String(text.trimmingPrefix("\(view.snapshot.own.id) "))
            figures.issues.append(SentDiagnostic(name: ClusterCondition.unlinked.rawValue, text: text))
        }
        for (kind, text) in node.services.enterEach({ $0.comparedTexts }).joined() {
            figures.hashes[kind] = shortHash(of: text)
            if kind == .settings, let file = try? JSONDocument(Array(text.utf8)) { figures.hashSettings(file.root) }
        }

        figures.uptimeSeconds = Int(node.uptimeSeconds)
        figures.keys = readings.reduce(0) { $0 + $1.keys }
        figures.memoryUsed = readings.reduce(0) { $0 + $1.memoryUsed }
        figures.memoryBudget = readings.reduce(0) { $0 + $1.memoryBudget }
        figures.lagMax = readings.reduce(0) { max($0, Int($1.loop.latenessMax.milliseconds)) }
        figures.connections = readings.reduce(0) { $0 + $1.connections + $1.clients }
        figures.generation = roster.generation
        figures.rosterHash = roster.hashText
        figures.needing = view.partitions.needing
        if figures.needing ?? 0 > 0 { figures.waitsFor = node.services.enterEach { $0.drainObstacles }.flatMap(\.self) }
        return figures
    }

    private static func shortHash(of text: String) -> String { String(SHA256Digest(of: text.utf8.span).hex.prefix(8)) }

    /// A file has passed its check by now, so the settings table bounds the number of keys.
    private mutating func hashSettings(_ value: JSONValue, at path: [String] = []) {
        guard var members = value.members else {
            settingHashes[path.joined(separator: ".")] = Self.shortHash(of: value.sourceText)
            return
        }
        while let member = members.next() { hashSettings(member.value, at: path + [member.name.string ?? ""]) }
    }
}
