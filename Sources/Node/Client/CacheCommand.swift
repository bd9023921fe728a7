package import ArgumentParser
import Reactor

/// `tribe cache`: entries of the cache from the command line.
package struct CacheCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "cache",
        abstract: "Read and change the cache of a running node.",
        discussion: """
            EXAMPLES
              tribe cache set greeting hello --ttl 60s
              tribe cache set page --file page.html --type text/html --tags pages,home
              tribe cache get greeting
              tribe cache scan --prefix user: --limit 20
              tribe cache del greeting
              tribe cache stats --json
            """,
        subcommands: [Get.self, Set.self, Delete.self, Invalidate.self, Scan.self, Stats.self])

    package init() {}
}

extension CacheCommand {
    struct Get: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the value of a key.",
            discussion: """
                Prints the stored bytes unchanged. Exits with 1 if the key does not exist.

                EXAMPLES
                  tribe cache get greeting
                  tribe cache get page > page.html
                  tribe cache get greeting --json
                """)

        @Argument(help: "The key.")
        var key: String

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let response = try options.client().ask("GET", NodeClient.path(ofKey: key))
                if response.status == 404 {
                    throw CommandFailure(kind: .negative, message: "'\(key)' does not exist")
                }
                guard response.status == 200 else { throw NodeClient.failure(response) }
                print(response)
            }
        }

        private func print(_ response: HTTPTransfer.Response) {
            guard options.json else {
                guard Terminal.isOutput else { return HostProcess.writeToStandardOutput(response.body) }
                let text = Terminal.printable(String(decoding: response.body, as: UTF8.self))
                return HostProcess.writeToStandardOutput(text.hasSuffix("\n") ? text : text + "\n")
            }
            Terminal.print { json in
                json.key("key")
                json.string(key)
                if let text = String(validating: response.body, as: UTF8.self) {
                    json.key("value")
                    json.string(text)
                } else {
                    json.key("value64")
                    json.string(base64Of: response.body.span)
                }
                json.key("contentType")
                json.string(response.header("Content-Type") ?? "")
                json.key("etag")
                json.string(response.header("ETag") ?? "")
            }
        }
    }

    struct Set: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Store a value.",
            discussion: """
                The value is the second argument, the contents of --file, or standard input.

                EXAMPLES
                  tribe cache set greeting hello --ttl 60s
                  date | tribe cache set now --ttl 1m --stale 5m
                  tribe cache set page --file page.html --type text/html --tags pages,home
                  tribe cache set leader me --ttl 10s --if-absent
                """)

        @Argument(help: "The key.")
        var key: String

        @Argument(help: "The value. (default: --file or standard input)")
        var value: String?

        @Option(help: ArgumentHelp("Store the contents of this file.", valueName: "path"))
        var file: String?

        @Option(
            help: ArgumentHelp("Time to live: 30s, 5m, 7d. (default: no expiry)", valueName: "duration"),
            transform: ClientOptions.summed)
        var ttl: String?

        @Option(
            help: ArgumentHelp("How long to keep the expired value for refreshes.", valueName: "duration"),
            transform: ClientOptions.summed)
        var stale: String?

        @Option(help: ArgumentHelp("Comma-separated tags for invalidation.", valueName: "tags"))
        var tags: String?

        @Option(help: ArgumentHelp("Content type.", valueName: "type"))
        var type: String?

        @Flag(help: "Store only if the key does not exist; otherwise exit with 1.")
        var ifAbsent = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if value != nil, file != nil { throw ValidationError("give a value or --file, not both") }
        }

        func run() throws {
            try reportingFailures {
                var parameters = [("ttl", ttl), ("stale", stale)]
                    .compactMap { name, value in value.map { "\(name)=\(NodeClient.percentEncoded($0))" } }
                // An encoded comma would be part of a tag.
                if let tags { parameters.append("tags=" + NodeClient.percentEncoded(tags).replacing("%2C", with: ",")) }
                let query = parameters.isEmpty ? "" : "?" + parameters.joined(separator: "&")
                var headers: [(name: String, value: String)] = []
                // Without it libcurl says that every body is a form.
                headers.append(("Content-Type", type ?? ""))
                if ifAbsent { headers.append(("If-None-Match", "*")) }
                let response = try options.client().ask(
                    "PUT", NodeClient.path(ofKey: key) + query, headers: headers, body: bytes())
                if response.status == 412 {
                    throw CommandFailure(kind: .negative, message: "'\(key)' already exists")
                }
                guard (200..<300).contains(response.status) else { throw NodeClient.failure(response) }
                guard options.json else { return }
                Terminal.print { json in
                    json.key("key")
                    json.string(key)
                    json.key("created")
                    json.bool(response.status == 201)
                    json.key("etag")
                    json.string(response.header("ETag") ?? "")
                }
            }
        }

        private func bytes() throws -> [UInt8] {
            if let value { return Array(value.utf8) }
            do {
                return try HostFile.contents(of: file ?? "/dev/stdin", bytesMax: Self.bytesMax, [])
            } catch {
                throw CommandFailure(kind: .usage, message: "\(error)")
            }
        }

        /// The largest value that a node may be set up to take.
        private static let bytesMax = 1 << 30
    }

    struct Invalidate: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete all entries with a tag or a prefix.",
            discussion: """
                EXAMPLES
                  tribe cache invalidate --tag tours
                  tribe cache invalidate --prefix page:
                """)

        @Option(help: ArgumentHelp("Entries with this tag. May be repeated.", valueName: "text"))
        var tag: [String] = []

        @Option(help: ArgumentHelp("Keys that begin with this. May be repeated.", valueName: "text"))
        var prefix: [String] = []

        @OptionGroup var options: ClientOptions

        func validate() throws {
            guard !(tag + prefix).isEmpty, !(tag + prefix).contains("") else {
                throw ValidationError("Give --tag or --prefix, with text that is not empty.")
            }
        }

        func run() throws {
            try reportingFailures {
                for (name, text) in tag.map({ ("tag", $0) }) + prefix.map({ ("prefix", $0) }) {
                    let path = "/v1/cache?\(name)=\(NodeClient.percentEncoded(text))"
                    let answer = try options.client().request("DELETE", path)
                    answer.warnOfPendingNodes()
                    if options.json { Terminal.print(json: answer.body) }
                }
            }
        }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "del", abstract: "Delete keys. Keys that do not exist are ignored.",
            discussion: """
                EXAMPLES
                  tribe cache del greeting
                  tribe cache del page:1 page:2
                """)

        @Argument(help: "The keys.")
        var keys: [String]

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                for key in keys { _ = try client.request("DELETE", NodeClient.path(ofKey: key)) }
                guard options.json else { return }
                Terminal.print { json in
                    json.key("removed")
                    json.array { json in for key in keys { json.string(key) } }
                }
            }
        }
    }
}
