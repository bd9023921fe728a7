import Client
import Cluster
import JobsAPI
import MetricsAPI
import Reactor
import Settings
import Web

/// The files that all servers of a cluster share. Nothing here touches the disk.
struct ServerFiles {
    /// In the order of writing: a node acts on cluster.json, so that comes last.
    enum Name: String, CaseIterable {
        case secret, slack
        case pushKeys = "push.keys"
        case tokens = "tokens.json"
        case app = "app.env"
        case admin = "admin.env"
        case join = "join.json"
        case settings = "cluster.json"

        /// The setting that has the file's path. Nil: the file always has its usual name.
        var setting: (key: String, path: KeyPath<NodeSettings, String?>)? {
            switch self {
            case .secret: ("secretFile", \.secretFile)
            case .slack: ("alerts.slackWebhookFile", \.alerts.slackWebhookFile)
            case .pushKeys: ("jobs.push.keysFile", \.jobs.pushKeysFile)
            case .tokens: ("tokensFile", \.tokensFile)
            case .app, .admin, .join, .settings: nil
            }
        }

        /// A server needs no app.env, and the other files only if its settings name them.
        var isRequired: Bool { self == .settings || self == .admin }
    }

    private var texts: [Name: String] = [:]

    private static let httpPort = 8_443
    private static let respPort = 6_380

    init(texts: [Name: String]) { self.texts = texts }

    /// Draws new secrets.
    init(cluster: String, hosts: [String], listen: String?, slackURL: String?) {
        var random = SystemRandom()
        let app = TokenOptions.makeToken(using: &random)
        let admin = TokenOptions.makeToken(using: &random)
        let redis = TokenOptions.makeToken(using: &random)
        let roles: [RoleName] = [.read, .write, .jobs, .scripts]
        let entries = [
            Self.entry("app", app, roles), Self.entry("admin", admin, roles + [.admin]),
            Self.entry("redis", redis, [.read, .write, .scripts]),
        ]
        let key = PushKeys.random().texts[0]
        let names = hosts.map { $0.contains(":") ? "[\($0)]" : $0 }
        let urls = names.map { "https://\($0):\(Self.httpPort)" }
        texts[.secret] = String(decoding: PeerSecrets.random().fileBytes, as: UTF8.self)
        texts[.slack] = slackURL.map { $0 + "\n" }
        texts[.pushKeys] = key + "\n"
        texts[.tokens] = "[\n\(entries.joined(separator: ",\n"))\n]\n"
        texts[.admin] = "TRIBE_URL=\(urls.joined(separator: ","))\nTRIBE_TOKEN=\(admin)\n"
        texts[.app] = """
            TRIBE_URL=\(urls.joined(separator: ","))
            TRIBE_TOKEN=\(app)
            TRIBE_SIGNING_KEY=\(key)
            UPSTASH_REDIS_REST_URL=\(urls[0])
            UPSTASH_REDIS_REST_TOKEN=\(app)
            KV_REST_API_URL=\(urls[0])
            KV_REST_API_TOKEN=\(app)
            REDIS_URL=rediss://default:\(app)@\(names[0]):\(Self.respPort)
            REDIS_CACHE_URL=rediss://default:\(app)@\(names[0]):\(Self.respPort)/16
            REDIS_HOST=\(hosts[0])
            REDIS_PORT=\(Self.respPort)
            REDIS_PASSWORD=\(redis)
            QSTASH_URL=\(urls[0])
            QSTASH_TOKEN=\(app)
            QSTASH_CURRENT_SIGNING_KEY=\(key)
            QSTASH_NEXT_SIGNING_KEY=\(key)

            """
        texts[.settings] = Self.settingsText(cluster, hosts, listen: listen, hasSlack: slackURL != nil)
    }

    /// Files travel under their usual names. `ServerLayout` decides where they are written.
    init(join json: String) throws(CommandFailure) {
        let failure = CommandFailure(
            kind: .usage, message: "this is not a whole join file: pass the output of `tribe join-file`")
        guard let document = try? JSONDocument(Array(json.utf8)), var members = document.root.members else {
            throw failure
        }
        while let member = members.next() {
            guard let name = member.name.string.flatMap(Name.init), name != .join, let text = member.value.string else {
                throw failure
            }
            texts[name] = text
        }
        guard Name.allCases.allSatisfy({ !$0.isRequired || texts[$0] != nil }) else { throw failure }
    }

    /// Commands ask the first node that is ready, and `tribe reload` is meant for the server where it is typed.
    mutating func putFirstInAdminFile(_ url: String) {
        guard let text = texts[.admin], !text.contains("TRIBE_URL=" + url) else { return }
        texts[.admin] = text.replacing("," + url, with: "").replacing("TRIBE_URL=", with: "TRIBE_URL=\(url),")
    }

    mutating func replace(_ name: Name, with text: String) { texts[name] = text }

    subscript(name: Name) -> String? {
        guard name == .join else { return texts[name] }
        var json = JSONWriter()
        json.object { json in
            for name in Name.allCases { if let text = texts[name] { json.member(name.rawValue, text) } }
        }
        return String(decoding: json.bytes, as: UTF8.self) + "\n"
    }

    private static func entry(_ name: String, _ token: String, _ roles: [RoleName]) -> String {
        TokenEntry(name: name, digest: SHA256Digest(of: token.utf8.span), roles: roles).line
    }

    /// Laid out for the person who will edit it.
    private static func settingsText(_ cluster: String, _ hosts: [String], listen: String?, hasSlack: Bool) -> String {
        let nodes = hosts.enumerated().map { index, host in
            #"        {"id": "n\#(index + 1)", "host": \#(quoted(host)), "#
                + #""peer": 7400, "http": \#(httpPort), "resp": \#(respPort)}"#
        }
        let members: [String?] = [
            #""cluster": \#(quoted(cluster))"#,
            // The package's single node has run with generation 1, and n1 may find its roster on the disk.
            #""generation": 2"#,
            "\"nodes\": [\n\(nodes.joined(separator: ",\n"))\n    ]",
            hosts.count == Roster.fullyReplicatedCount ? #""replicas": \#(hosts.count)"# : nil,
            listen.map { #""listen": \#(quoted($0))"# },
            #""secretFile": "secret""#,
            #""tokensFile": "tokens.json""#,
            #""tls": {"cert": "cert.pem", "key": "key.pem"}"#,
            #""jobs": {"push": {"keysFile": "push.keys"}}"#,
            #""alerts": {\#(hasSlack ? #""slackWebhookFile": "slack", "# : "")"backupEvery": "1d"}"#,
            #""cache": {"memory": "50%"}"#,
        ]
        return "{\n    " + members.compactMap(\.self).joined(separator: ",\n    ") + "\n}\n"
    }

    static func quoted(_ text: String) -> String {
        var json = JSONWriter()
        json.string(text)
        return String(decoding: json.bytes, as: UTF8.self)
    }
}
