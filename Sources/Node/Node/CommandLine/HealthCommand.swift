import ArgumentParser
import Client
import Host
import Reactor
import Settings

/// `tribe health`: the health check of a container.
struct HealthCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Exit with 0 if the node on this machine is ready.",
        discussion: """
            Made for container health checks: it needs no address and no token. It finds the node among the running \
            processes, reads its settings and asks its /readyz. Exits with 1 if the node is not ready, and with 3 if \
            there is none or it does not answer.

            EXAMPLES
              tribe health
              tribe health --node n1
            """)

    @Option(help: ArgumentHelp("Only the node with this id. (default: all nodes on this machine)", valueName: "id"))
    var node: String?

    /// Milliseconds: below what a container's health check usually has.
    private static let timeout = 1_500

    func run() throws {
        try reportingFailures {
            let all = RunningNode.all
            let nodes = all.filter { node == nil || $0.id == node }
            guard !nodes.isEmpty else {
                let errors = all.compactMap(\.settingsError).map { ". The settings of a process have an error: \($0)" }
                throw CommandFailure(
                    kind: .unreachable, message: "no node is running on this machine" + errors.joined())
            }
            for node in nodes {
                do {
                    try check(node)
                } catch let failure as CommandFailure {
                    guard let mistake = node.settingsError else { throw failure }
                    let note = "Its settings have an error, so that may not be its address: \(mistake)"
                    throw CommandFailure(kind: failure.kind, message: "\(failure.message). \(note)")
                }
            }
        }
    }

    private func check(_ node: RunningNode) throws {
        var client = NodeClient(base: node.url)
        client.timeout = Self.timeout
        client.checksCertificate = false
        let answer = try client.ask("GET", "/readyz")
        let word = String(decoding: answer.body, as: UTF8.self).split(separator: "\n").first ?? ""
        guard answer.status == 200 else {
            throw CommandFailure(kind: .negative, message: "\(node.url) is not ready: \(word)")
        }
    }
}

/// A process that is a node, as its command line tells.
struct RunningNode: Equatable {
    let id: String
    /// Where it takes HTTP.
    let url: String
    let cluster: String
    /// The addresses of its HTTP, Redis and peer ports.
    let addresses: [String]
    /// The first error in its settings as they are now. The node may be running on earlier ones.
    let settingsError: String?

    static var all: [RunningNode] {
        HostProcess.commandLines.compactMap { RunningNode(process: $0.process, arguments: $0.arguments) }
    }

    /// Nil: it is something else, or its settings can no longer be read.
    init?(process: Int32, arguments: [String]) {
        guard let program = arguments.first, HostFile.name(of: program) == "tribe",
            let command = try? TribeCommand.parseAsRoot(Array(arguments.dropFirst())),
            let node = command as? any NodeCommand
        else { return nil }
        var sources = node.sources
        if let file = sources.file, !file.hasPrefix("/") { sources.file = "/proc/\(process)/cwd/\(file)" }
        let reading = SettingsReader(sources: sources).read()
        let settings = reading.settings
        settingsError = reading.errors.first?.description
        guard let address = try? ListeningAddresses(of: settings) else { return nil }
        // A name that is loopback here stands for all addresses, this one among them.
        let loopback = address.ownName?.address ?? ["0.0.0.0": "127.0.0.1", "::": "[::1]"][address.http.host]
        let host = loopback.map { "\($0):\(address.http.port)" } ?? address.http.description
        id = settings.nodeID
        cluster = settings.cluster
        addresses = address.all.map(\.description)
        url = "\(settings.tls.files == nil ? "http" : "https")://\(host)"
    }
}

/// A command that is a node.
protocol NodeCommand {
    /// Where the command reads its settings from.
    var sources: SettingsSources { get }
}
