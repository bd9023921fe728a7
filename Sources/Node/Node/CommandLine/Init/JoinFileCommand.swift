import ArgumentParser
import Client
import Reactor

/// `tribe join-file`: this server's settings and secrets as they are today, for `tribe init --join`.
struct JoinFileCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "join-file",
        abstract: "Print this server's settings and secrets for a new server.",
        discussion: """
            Run it as root. The output holds every secret of the cluster, so pass it straight to `tribe init --join`. \
            See docs/production.md.

            EXAMPLES
              ssh a.example.com tribe join-file | tribe init --join - --node n4
            """)

    @Option(help: ArgumentHelp("Where to read.", valueName: "folder"))
    var dir = AdminFile.folder

    @Flag(help: "Print JSON, as it does without this flag.")
    var json = false

    func run() throws {
        try reportingFailures {
            let files = try ServerFolder(path: dir).read()
            _ = try ServerFolder.check(files, node: nil)
            HostProcess.writeToStandardOutput(files[.join] ?? "")
        }
    }
}
