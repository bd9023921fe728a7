package import ArgumentParser
import Reactor

/// `tribe upgrade`: the last step of an upgrade.
package struct UpgradeCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "upgrade", abstract: "Finish an upgrade of the cluster.", subcommands: [Finish.self])

    package init() {}

    struct Finish: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Switch on what the previous release cannot read, and end the way back to it.",
            discussion: """
                Run it once, at any node, when all nodes have run well on this release. It is refused while a node is \
                absent or older, and names those. A new cluster does not need it. The token needs the role admin.

                EXAMPLES
                  tribe upgrade finish
                """)

        @Flag(help: "Do not ask.")
        var yes = false

        @OptionGroup var options: ClientOptions

        private static let warning =
            "Afterwards there is no way back: the previous release can no longer join this cluster.\n"

        func run() throws {
            try reportingFailures {
                var answer = try send(isConfirmed: false)
                let document = try JSONDocument(answer)
                let wasFinished = document.root.member("finished")?.boolean == true
                if !wasFinished {
                    HostProcess.writeToStandardError(Self.warning)
                    guard yes || Terminal.confirmOrAskForYes("Finish the upgrade?") else {
                        throw CommandFailure(kind: .negative, message: "the upgrade is not finished")
                    }
                    answer = try send(isConfirmed: true)
                }
                guard !options.json else { return Terminal.print(json: answer) }
                HostProcess.writeToStandardOutput("the upgrade \(wasFinished ? "was already" : "is") finished\n")
            }
        }

        private func send(isConfirmed: Bool) throws -> [UInt8] {
            var json = JSONWriter()
            json.object { $0.member("confirm", isConfirmed) }
            return try options.client().request(
                "POST", "/v1/cluster/upgrade/finish", headers: [("Content-Type", "application/json")], body: json.bytes
            ).body
        }
    }
}
