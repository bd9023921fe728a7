import ArgumentParser
import Host
import Reactor
import Settings

/// `tribe start`: one node of a cluster.
struct StartCommand: ParsableCommand, NodeCommand {
    static let configuration = CommandConfiguration(
        commandName: "start",
        abstract: "Start a node of the cluster that a settings file describes.",
        discussion: """
            SIGTERM or Ctrl-C finishes requests in progress and exits with 0. The node rereads its settings on SIGHUP, \
            on `tribe reload` and when the file changes. All mistakes in the settings are reported at once, with exit \
            code 2.

            EXAMPLES
              tribe start --config cluster.json --node n1
              tribe start --node n2 --set cache.memory=1GiB
            """)

    @Option(help: ArgumentHelp("The settings file.", valueName: "file"))
    var config = "cluster.json"

    @Option(help: ArgumentHelp("Id of this node in the settings file.", valueName: "id"))
    var node: String

    @OptionGroup var settings: SettingFlags

    /// The process id of `tribe demo`. This node exits when that process does.
    @Option(help: .hidden)
    var parent: Int32?

    @Option(help: .hidden)
    var log: NodeLogHandler.Style?

    var sources: SettingsSources { settings.sources(file: config, nodeID: node) }

    func run() throws {
        if let parent, !HostProcess.endWithParent(parent) { throw ExitCode(1) }
        let reader = SettingsReader(sources: sources)
        let reading = reader.read()
        try reading.exitIfWrong()
        try NodeProcess.run(reading, reader, log: log) { node in
            let scheme = node.context.settings.tls.files == nil ? "http" : "https"
            return "Node \(self.node) listens on \(scheme)://\(node.httpAddress) and \(node.respAddress) (Redis).\n"
        }
    }
}

extension NodeLogHandler.Style: ExpressibleByArgument {}
