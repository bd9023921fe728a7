import Cluster
import Reactor

extension SettingForm where Value == [RosterNode] {
    /// The nodes of the cluster, whose ids and addresses must be unique. Reading continues after an error, so that all
    /// errors are reported.
    static var roster: SettingForm {
        SettingForm(
            noun: "a list of nodes",
            phrase: #"nodes: {"id", "host", "peer", "http", "resp"} and, if wanted, "zone" and "weight""#,
            bounds: "1 to \(Roster.nodesMax) nodes", kinds: [.array],
            parse: { _, _ in .failure(SettingProblem(.invalidValue, "nodes belong in the settings file")) },
            show: { .list($0.map(settingValue)) },
            readJSON: { value, _, errors, _ in RosterReading(errors).read(value) })
    }

    private static func settingValue(_ node: RosterNode) -> SettingValue {
        .record([
            .init(name: "id", value: .text(node.id.text)), .init(name: "host", value: .text(node.host)),
            .init(name: "peer", value: .number(node.peer)), .init(name: "http", value: .number(node.http)),
            .init(name: "resp", value: .number(node.resp)),
            .init(name: "zone", value: node.zone.map { .text($0) } ?? .none),
            .init(name: "weight", value: node.weight == 1 ? .none : .decimal(node.weight)),
        ])
    }
}

extension SettingForm where Value == [String] {
    /// `[{"url":"https://…"}]`
    package static var webhooks: SettingForm {
        SettingForm(
            noun: "a list of webhooks", phrase: #"a list of {"url": "https://…"}"#, bounds: "at most \(webhooksMax)",
            kinds: [.array],
            parse: { _, _ in .failure(SettingProblem(.invalidValue, "webhooks belong in the settings file")) },
            show: { .list($0.map { .record([.init(name: "url", value: .text($0))]) }) },
            readJSON: { value, _, errors, _ in
                // The error does not quote the value, because a webhook's URL is a secret.
                let url = JSONShape<String> { value, errors in
                    if let text = value.string, SettingForm<String>.isURL(text) { return text }
                    errors.add(.invalidValue, at: value, "expected a URL such as \"https://example.com/hook\"")
                    return nil
                }
                let webhook = JSONShape<String>.object { fields in fields.required("url", url) }
                return JSONShape.array(of: webhook, countMax: webhooksMax).read(value, errors)
            })
    }

    private static var webhooksMax: Int { 32 }
}

/// Reads `nodes`, and records the errors of each node and the conflicts between nodes.
private struct RosterReading {
    private let errors: JSONErrors
    /// The JSON pointer at which each id, and each address, first appeared.
    private var ids: [String: String] = [:]
    private var addresses: [String: String] = [:]

    init(_ errors: JSONErrors) { self.errors = errors }

    private static let port = JSONShape<Int>.integer(in: RosterNode.ports)
    private static let id = JSONShape<String>.text("1 to 32 of the characters a to z, 0 to 9 and \"-\"") { text in
        NodeID(text) == nil ? nil : text
    }
    private static let host = JSONShape<String>.text("an IP address or a name that others can reach") { text in
        if SocketAddress.isNumeric(host: text) { return SocketAddress.isUnspecified(host: text) ? nil : text }
        return HostName.isValid(text) ? text : nil
    }
    private static let zone = JSONShape<String>.text("a name of 1 to 64 characters") { text in
        (1...RosterNode.zoneLengthMax).contains(text.utf8.count) ? text : nil
    }

    consuming func read(_ value: JSONValue) -> [RosterNode]? {
        guard var elements = value.elements else {
            errors.add(.wrongType, at: value, "expected a list of nodes, got \(value.kind.phrase)")
            return nil
        }
        let count = elements.count
        guard (1...Roster.nodesMax).contains(count) else {
            errors.add(.outOfRange, at: value, "expected 1 to \(Roster.nodesMax) nodes, got \(count)")
            return nil
        }

        var nodes: [RosterNode] = []
        while let element = elements.next() {
            if let node = node(element) { nodes.append(node) }
        }
        return nodes
    }

    private mutating func node(_ value: JSONValue) -> RosterNode? {
        var fields = JSONFields(of: value, errors)
        let id = fields.required("id", Self.id)
        let host = fields.required("host", Self.host)
        let peer = fields.required("peer", Self.port)
        let http = fields.required("http", Self.port)
        let resp = fields.required("resp", Self.port)
        let zone = fields.optional("zone", Self.zone)
        let weight = fields.optional("weight", .number(in: RosterNode.weights))
        fields.reportExtraMembers()

        if let id { checkID(id, in: value) }
        for (name, port) in [("peer", peer), ("http", http), ("resp", resp)] {
            if let host, let port { checkAddress(host, port, name, in: value) }
        }

        guard let id = id.flatMap(NodeID.init), let host, let peer, let http, let resp else { return nil }
        return RosterNode(
            id: id, host: host, peer: peer, http: http, resp: resp, zone: zone, weight: weight ?? 1)
    }

    private mutating func checkID(_ id: String, in node: JSONValue) {
        guard let member = node.member("id") else { return }
        if let earlier = ids[id] {
            let hint = "Give each node a unique id"
            errors.add(.invalidValue, at: member, hint: hint, "\(earlier) has the id \"\(id)\" too")
        } else {
            ids[id] = member.pointer
        }
    }

    /// No two listeners of the cluster have the same host and port.
    private mutating func checkAddress(_ host: String, _ port: Int, _ name: String, in node: JSONValue) {
        guard let member = node.member(name) else { return }
        let address = "\(SocketAddress.canonical(host: host)) \(port)"
        if let earlier = addresses[address] {
            let hint = "Choose another port: no two listeners share host and port"
            errors.add(.invalidValue, at: member, hint: hint, "port \(port) of \(host) is already used by \(earlier)")
        } else {
            addresses[address] = member.pointer
        }
    }
}
