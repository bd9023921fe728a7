import ArgumentParser
import Client
import Reactor

// The commands that change the tokens of a running cluster.
extension TokenCommand {
    struct Add: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create a token that all nodes accept, and print it.",
            discussion: """
                The token is shown once. The nodes get only its digest.

                EXAMPLES
                  tribe token add mailer --roles jobs --queues 'mail*'
                """)

        @OptionGroup var rights: TokenOptions
        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let (token, entry) = try rights.draw()
                if rights.database == nil { try requireOneDatabase() }
                let answer = try options.client().request(
                    "POST", "/v1/tokens", headers: [("Content-Type", "application/json")], body: Array(entry.utf8))
                answer.warnOfPendingNodes()
                guard options.json else { return HostProcess.writeToStandardOutput(token + "\n") }
                let document = try JSONDocument(answer.body)
                Terminal.print { json in
                    json.member("token", token)
                    json.key("pending")
                    json.raw(Array((document.root.member("pending")?.sourceText ?? "[]").utf8).span)
                }
            }
        }

        /// The new token may replace one that starts in another database, and would lead its clients to an empty one.
        private func requireOneDatabase() throws {
            let document = try JSONDocument(options.client().request("GET", "/v1/tokens").body)
            var items = document.root.member("items")?.elements
            while let item = items?.next() {
                guard let number = item.member("database")?.integer(as: Int.self), number != 0 else { continue }
                let name = Terminal.plain(item.member("name")?.string ?? "")
                throw CommandFailure(
                    kind: .usage,
                    message: "the token \(name) starts in Redis database \(number), so say where the new one starts: "
                        + "--database \(number) to replace that token, or --database 0")
            }
        }
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the valid tokens with their rights.",
            discussion: """
                EXAMPLES
                  tribe token list
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let answer = try options.client().request("GET", "/v1/tokens")
                guard !options.json else { return HostProcess.writeToStandardOutput(answer.line) }
                let document = try JSONDocument(answer.body)
                var rows = [["NAME", "ROLES", "KEYS", "QUEUES", "SOURCE", "DATABASE", "RATE"]]
                var items = document.root.member("items")?.elements
                while let item = items?.next() { rows.append(Self.row(item)) }
                HostProcess.writeToStandardOutput(Terminal.table(rows))
            }
        }

        private static func row(_ item: JSONValue) -> [String] {
            let burst = item.member("rate")?.member("burst")?.sourceText ?? ""
            let rate = (item.member("rate")?.member("perSecond")?.sourceText).map { "\($0)/s, burst \(burst)" }
            return ["name", "roles", "keys", "queues", "source"].map { cell(item.member($0)) }
                + [item.member("database")?.sourceText ?? "0", rate ?? "-"]
        }

        private static func cell(_ value: JSONValue?) -> String {
            guard var elements = value?.elements else { return value?.string ?? "*" }
            var texts: [String] = []
            while let element = elements.next() { texts.append(element.string ?? "") }
            return texts.isEmpty ? "-" : Terminal.plain(texts.joined(separator: ","))
        }
    }

    struct Revoke: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Revoke a token on all nodes, for good. It may be from the tokens file.",
            discussion: """
                EXAMPLES
                  tribe token revoke mailer
                """)

        @Argument(help: "Name of the token.")
        var name: String

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let wasInFile = isInFile
                let answer = try options.client().request("DELETE", "/v1/tokens/" + NodeClient.percentEncoded(name))
                answer.warnOfPendingNodes()
                if wasInFile {
                    HostProcess.writeToStandardError(
                        "tribe: the tokens file still lists the revoked token \(name): remove it on every server, or a "
                            + "replaced server accepts it\n")
                }
                if name == "admin" || (try? options.client().ask("GET", "/v1/tokens"))?.status == 401 {
                    HostProcess.writeToStandardError(
                        "tribe: if admin.env has this token, replace it on every server, or backups will fail\n")
                }
                HostProcess.writeToStandardOutput(options.json ? answer.line : Array("revoked \(name)\n".utf8))
            }
        }

        /// False if the node cannot be asked; the revocation then reports why.
        private var isInFile: Bool {
            guard let list = try? JSONDocument(options.client().request("GET", "/v1/tokens").body) else { return false }
            var items = list.root.member("items")?.elements
            while let item = items?.next() {
                if item.member("name")?.string == name, item.member("source")?.string == "file" { return true }
            }
            return false
        }
    }
}
