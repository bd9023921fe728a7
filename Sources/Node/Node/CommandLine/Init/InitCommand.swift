import ArgumentParser
import Client
import Cluster
import Host
import Reactor
import Settings

/// `tribe init`: the settings and secrets of a production cluster, on its first server and on the others.
struct InitCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "init",
        abstract: "Write the settings, secrets and tokens of a new cluster.",
        discussion: """
            Run it as root on the first host, and with --join on each other one. It checks everything before it \
            writes. The only file that it replaces is the package's own cluster.json, whose node it stops first. With \
            --join, it renames a data directory that a single node or another cluster has used. See docs/production.md.

            EXAMPLES
              tribe init shop a.example.com b.example.com c.example.com
              ssh a.example.com tribe join-file | tribe init --join - --node n2
            """)

    @Argument(help: "Name of the cluster.")
    var cluster: String?

    @Argument(help: "DNS names of the servers, this one first. They become n1, n2 and so on.")
    var hosts: [String] = []

    @Option(help: ArgumentHelp("File with the URL of a Slack webhook for alerts.", valueName: "file"))
    var slackWebhookFile: String?

    @Option(help: ArgumentHelp("The setting listen: 0.0.0.0 for servers behind NAT.", valueName: "address"))
    var listen: String?

    @Option(help: ArgumentHelp("The output of `tribe join-file`, or - for standard input.", valueName: "file"))
    var join: String?

    @Option(help: ArgumentHelp("With --join: the id of this server's node.", valueName: "id"))
    var node: String?

    @Flag(help: "With --join, after the loss of all servers: take no jobs or durable keys until `tribe restore`.")
    var awaitRestore = false

    @Option(help: ArgumentHelp("Where to write.", valueName: "folder"))
    var dir = AdminFile.folder

    @Flag(help: "Print the nodes and the application's variables as JSON.")
    var json = false

    private static let inputBytesMax = 16 << 20

    func validate() throws {
        let repeated = Dictionary(grouping: hosts) { $0.lowercased() }.first { $0.value.count > 1 }?.key
        let errors = [
            (join == nil && hosts.isEmpty, "Name the cluster and its hosts, or give --join."),
            ((join == nil) != (node == nil), "Give --join and --node together."),
            (
                join != nil && (cluster ?? slackWebhookFile ?? listen) != nil,
                "--join takes only --node, --dir and --await-restore."
            ),
            (awaitRestore && join == nil, "--await-restore needs --join, with the join file of the lost cluster."),
            // Otherwise a forgotten name would make a cluster without its first server.
            (cluster?.contains(".") == true, "Begin with a name for the cluster that has no dots, such as shop."),
            (repeated != nil, "The host \(repeated ?? "") stands twice: name each server once."),
            (dir.isEmpty, "--dir is empty: name a folder."),
        ]
        if let failure = errors.first(where: \.0) { throw ValidationError(failure.1) }
    }

    func run() throws {
        try reportingFailures {
            do {
                var files = try join.map { try ServerFiles(join: Self.read($0)) } ?? draw()
                if awaitRestore { files.awaitRestore() }
                let (settings, paths) = try ServerFolder.check(files, node: node ?? "n1")
                files.putFirstInAdminFile("https://" + settings.http)
                let folder = ServerFolder(path: dir)
                let layout = try ServerLayout(of: files, in: folder.fullPath, paths: paths)
                let directories = folder.dataDirectories(under: settings)
                var renamed: [(from: String, to: String)] = []
                try folder.fill(with: files, layout) {
                    if join != nil { renamed = try moveOldDataAside(in: directories, settings) }
                }
                if join == nil {
                    for path in directories { DataDirectory.found(settings.cluster, at: path) }
                }
                guard !json else { return printJSON(settings, files, layout, renamed: renamed) }
                HostProcess.writeToStandardOutput(nextSteps(settings, layout) + (join == nil ? advice(files) : ""))
            } catch let failure as HostFile.Failure {
                throw CommandFailure(kind: .usage, message: "nothing was written: \(failure)")
            }
        }
    }

    private static func read(_ path: String) throws -> String {
        try HostFile.pipedText(of: path == "-" ? "/dev/stdin" : path, bytesMax: inputBytesMax)
    }

    private func draw() throws -> ServerFiles {
        let slack = try slackWebhookFile.map { path in
            try Self.read(path).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        }
        return ServerFiles(cluster: cluster ?? "", hosts: hosts, listen: listen, slackURL: slack)
    }

    /// A machine image may contain the data of the package's node. The only server of a cluster keeps its own.
    private func moveOldDataAside(in directories: [String], _ settings: NodeSettings) throws -> [(String, String)] {
        guard settings.roster.count > 1 else { return [] }
        var renamed: [(String, String)] = []
        for path in directories where DataDirectory.isFromElsewhere(path, than: settings.cluster) {
            let other = try DataDirectory.moveAside(path)
            renamed.append((path, other))
            // At once, in case a later step fails.
            let text = "Moved \(path) to \(other), because a single node or another cluster has used it."
            if !json { HostProcess.writeToStandardOutput(Terminal.plain(text) + "\n") }
        }
        return renamed
    }

    private func printJSON(
        _ settings: NodeSettings, _ files: ServerFiles, _ layout: ServerLayout, renamed: [(from: String, to: String)]
    ) {
        Terminal.print { json in
            if !renamed.isEmpty {
                json.object("renamed") { json in for (from, to) in renamed { json.member(from, to) } }
            }
            if !layout.moves.isEmpty {
                json.object("moves") { json in for move in layout.moves { json.member(move.from, move.to) } }
            }
            json.object("nodes") { json in for member in settings.roster { json.member(member.id.text, member.host) } }
            json.object("variables") { json in
                for line in (files[.app] ?? "").split(separator: "\n") {
                    json.member(String(line.prefix { $0 != "=" }), String(line.drop { $0 != "=" }.dropFirst()))
                }
            }
        }
    }

    private func nextSteps(_ settings: NodeSettings, _ layout: ServerLayout) -> String {
        var text = "Wrote the settings and secrets of \(settings.cluster) to \(dir).\n"
        for move in layout.moves {
            text += Terminal.plain("Move \(move.from) to \(move.to), where cluster.json expects it.") + "\n"
        }
        for member in settings.roster where join == nil || member == settings.ownNode {
            text += "\nOn \(member.host):\n"
            if member != settings.ownNode {
                let folder = dir == AdminFile.folder ? "" : " --dir \(dir)"
                text += "  ssh \(hosts[0]) tribe join-file\(folder) | tribe init --join - --node \(member.id)\n"
            }
            text += "  certbot certonly --standalone -d \(member.host) --deploy-hook /usr/lib/tribe/new-certificate\n"
            text += "  systemctl enable --now tribe@\(member.id)\(awaitRestore ? "" : " tribe-backup.timer")\n"
        }
        guard !awaitRestore else {
            return text
                + "\nWhen all have started, restore the backup, and then enable the timers: see docs/restore.md.\n"
        }
        return text + "\nWhen all have started:\n  tribe status --wait all\n"
    }

    private func advice(_ files: ServerFiles) -> String {
        """

        The application's variables, also in \(dir)/app.env:
        \(files[.app] ?? "")
        The URLs for Upstash and Redis lead to database 0, which is on disk and evicts nothing. Give caches \
        REDIS_CACHE_URL.
        \(files[.slack] == nil ? "Alerts only reach the log until you give them a target: see docs/alerts.md.\n" : "")
        """
    }
}
