package import ArgumentParser
import Reactor

/// `tribe upgrade`: the last step of an upgrade.
package struct UpgradeCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "upgrade", abstract: "Finish an upgrade of the cluster.", subcommands: [Finish.self])

    package init() {}

    static func check(caches: [Int]) throws {
        guard caches.allSatisfy((1...7).contains) else { throw ValidationError("--cache: a number from 1 to 7") }
    }

    struct Finish: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Switch on what the previous release cannot read, and end the way back to it.",
            discussion: """
                Run it once, at any node, when all nodes have run well on this release. It is refused while a node is \
                absent or older, and names those. A new cluster does not need it. The token needs the role admin.

                It moves no keys, unless the last upgrade was never finished. Then those of Redis databases 1 to 7 \
                move to disk. If you use one as a cache, name it with --cache, and add 15 to the number in its URL.

                EXAMPLES
                  tribe upgrade finish
                  tribe upgrade finish --cache 1 --yes
                """)

        @Option(
            help: ArgumentHelp(
                "This one of 1 to 7 is a cache: its keys stay in memory, as database n + 15. Repeatable.",
                valueName: "n"))
        var cache: [Int] = []

        @Flag(help: "Do not ask.")
        var yes = false

        @OptionGroup var options: ClientOptions

        private struct Database {
            let number: Int
            let keys: Int
            let bytes: Int
            let tokens: [String]
        }

        private static let warning =
            "Afterwards there is no way back: the previous release can no longer join this cluster.\n"
        /// Milliseconds beyond --timeout, in which the node weighs all keys and waits for the move to begin.
        private static let extraTime = 120_000

        func validate() throws { try UpgradeCommand.check(caches: cache) }

        func run() throws {
            try reportingFailures {
                // Nothing would move with this choice, so a full cache cannot keep the operator from seeing the sizes.
                let preview = try JSONDocument(send(isConfirmed: false, caches: Set(1...7)))
                let wasFinished = preview.root.member("finished")?.boolean == true
                let caches = Set(cache)
                show(Self.databasesInUse(preview))
                if !wasFinished { try confirm(caches) }
                // A repeated finish is told of another choice only if it names one.
                let answer = try send(isConfirmed: !wasFinished || !caches.isEmpty, caches: caches)
                guard !options.json else { return Terminal.print(json: answer) }
                HostProcess.writeToStandardOutput("the upgrade \(wasFinished ? "was already" : "is") finished\n")
            }
        }

        private func confirm(_ caches: Set<Int>) throws {
            _ = try send(isConfirmed: false, caches: caches)
            HostProcess.writeToStandardError(Self.warning)
            guard yes || Terminal.confirmOrAskForYes("Finish the upgrade?") else {
                throw CommandFailure(kind: .negative, message: "the upgrade is not finished")
            }
        }

        private func show(_ databases: [Database]) {
            guard !databases.isEmpty else { return }
            let rows = databases.map {
                let fate = cache.contains($0.number) ? "stay a cache, as \($0.number + 15)" : "move to disk"
                let tokens = $0.tokens.isEmpty ? "-" : Terminal.plain($0.tokens.joined(separator: ", "))
                return ["\($0.number)", "\($0.keys)", ByteText.rounded($0.bytes), fate, tokens]
            }
            HostProcess.writeToStandardError(Terminal.table([["DATABASE", "KEYS", "SIZE", "WILL", "TOKENS"]] + rows))
        }

        private static func databasesInUse(_ answer: JSONDocument) -> [Database] {
            var databases: [Database] = []
            guard var elements = answer.root.member("databases")?.elements else { return [] }
            while let element = elements.next() {
                databases.append(
                    Database(
                        number: element.count("number"), keys: element.count("keys"), bytes: element.count("bytes"),
                        tokens: element.strings("tokens")))
            }
            return databases.filter { $0.keys > 0 || !$0.tokens.isEmpty }
        }

        private func send(isConfirmed: Bool, caches: Set<Int>) throws -> [UInt8] {
            var json = JSONWriter()
            json.object { json in
                json.member("confirm", isConfirmed)
                json.array("caches") { json in for number in caches.sorted() { json.integer(number) } }
            }
            return try options.client().request(
                "POST", "/v1/cluster/upgrade/finish", headers: [("Content-Type", "application/json")], body: json.bytes,
                waitingFor: Self.extraTime
            ).body
        }
    }
}
