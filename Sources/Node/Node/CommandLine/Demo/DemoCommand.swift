import ArgumentParser
import Client
import Cluster
import JobsAPI
import Reactor
import Settings

/// `tribe demo`: a whole cluster on this machine.
struct DemoCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Start a cluster on this machine, one process per node.",
        discussion: """
            Settings and data go into a temporary folder that is removed at the end, or into --dir, which is kept. If \
            that folder already has a cluster.json, the nodes it lists are started. Log lines begin with the id of \
            their node. Ctrl-C or SIGTERM drains all nodes; a second signal stops them at once. When a node dies, the \
            others keep running: kill one and watch `tribe status`. By default each node has one loop and \
            \(DemoPlan.memory) of cache.

            EXAMPLES
              tribe demo
              tribe demo -n 5 --memory 1GiB
              tribe demo --http 9000 --resp 9100 --peer 9200
              tribe demo --dir ~/tribe
            """)

    @Option(
        name: [.customShort("n"), .customLong("nodes")],
        help: ArgumentHelp("Number of nodes, 1 to \(DemoPlan.countMax). (default: 3)", valueName: "n"))
    var count: Int?

    @Option(
        help: ArgumentHelp(
            "HTTP port of the first node; the others use the ports after it. (default: \(Self.httpDefault))",
            valueName: "port"))
    var http: Int?

    @Option(
        help: ArgumentHelp("The same for the Redis protocol. (default: \(Self.respDefault))", valueName: "port"))
    var resp: Int?

    @Option(help: ArgumentHelp("The same for links between nodes. (default: 7400)", valueName: "port"))
    var peer: Int?

    @Option(name: .customLong("dir"), help: ArgumentHelp("Folder for settings and data.", valueName: "folder"))
    var folder: String?

    @OptionGroup var settings: SettingFlags

    private static let httpDefault = 8_080
    private static let respDefault = 6_380
    private static let peerDefault = 7_400

    func validate() throws {
        guard count.map((1...DemoPlan.countMax).contains) ?? true else {
            throw ValidationError("--nodes: expected 1 to \(DemoPlan.countMax), such as 3")
        }
    }

    func run() throws {
        try reportingFailures {
            let plan = try makePlan()
            try checkPorts(of: plan)
            let folder = try makeFolder()
            defer { if self.folder == nil { clearUp(folder, of: plan) } }
            let file = "\(folder)/cluster.json"
            if HostFile.status(of: file) == nil { try write(plan, to: file) }
            guard let program = HostProcess.programPath else {
                throw CommandFailure(kind: .negative, message: "the path of this program is unknown")
            }
            let cluster = try DemoCluster(plan, program: program, file: file, arguments: passedOn)
            let code = cluster.run()
            guard code == 0 else { throw ExitCode(code) }
        }
    }

    // MARK: Before anything is started

    private var ownFile: String? {
        guard let folder, HostFile.status(of: "\(folder)/cluster.json") != nil else { return nil }
        return "\(folder)/cluster.json"
    }

    private func makePlan() throws -> DemoPlan {
        if let ownFile { return try plan(of: ownFile) }
        let http = http ?? Self.httpDefault
        let resp = resp ?? Self.respDefault
        guard let plan = DemoPlan(count: count ?? 3, http: http, resp: resp, peer: peer ?? Self.peerDefault) else {
            throw CommandFailure(
                kind: .usage, message: "--http, --resp, --peer: the ports overlap, or leave the range 1 to 65535")
        }
        return plan
    }

    private func plan(of file: String) throws -> DemoPlan {
        guard count == nil, http == nil, resp == nil, peer == nil else {
            throw CommandFailure(kind: .usage, message: "\(file) already lists the nodes: leave out -n and the ports")
        }
        let reading = SettingsReader(sources: settings.sources(file: file, nodeID: nil)).read()
        try reading.exitIfWrong()
        guard reading.settings.roster.allSatisfy({ $0.host == DemoPlan.host }), reading.settings.tls.files == nil else {
            throw CommandFailure(
                kind: .usage, message: "\(file): a demo needs all nodes on \(DemoPlan.host), without TLS")
        }
        return DemoPlan(roster: reading.settings.roster)
    }

    /// Checks the ports up front. A node would report a taken port late, amid the output of the others.
    private func checkPorts(of plan: DemoPlan) throws {
        for address in plan.addresses {
            do {
                try SocketAddress(parsing: address).tryListening()
            } catch {
                throw CommandFailure(
                    kind: .usage,
                    message:
                        "\(address) is taken (\(error)); stop the program that uses it (`ss -ltnp`), or move the ports "
                        + "with --http, --resp and --peer")
            }
        }
    }

    private func makeFolder() throws -> String {
        do {
            guard let folder else { return try HostFile.makeTemporaryFolder(prefix: "tribe-demo-") }
            try HostFile.makeFolder(folder)
            return folder
        } catch {
            throw CommandFailure(kind: .negative, message: "\(error)")
        }
    }

    /// Removes settings and data, but not from under a node that was started again by hand and outlives the demo.
    private func clearUp(_ folder: String, of plan: DemoPlan) {
        func isInUse(_ id: String) -> Bool {
            let lock = "\(folder)/data/\(id)/lock"
            guard HostFile.status(of: lock) != nil else { return false }
            do { return try FileLock(path: lock) == nil } catch { return false }
        }
        // One that was killed a moment ago may not be gone yet.
        guard Polling(for: 1_000).until({ _ in !plan.nodes.contains { isInUse($0.id) } }) else {
            let nodes = plan.nodes.map(\.id).filter(isInUse).joined(separator: ", ")
            return HostProcess.writeToStandardError("\(nodes) is still running, so \(folder) is kept\n")
        }
        HostFile.removeFolder(folder)
    }

    private func write(_ plan: DemoPlan, to file: String) throws {
        do {
            let key = PushKeys.random().texts[0] + "\n"
            try HostFile.replace(HostFile.folder(of: file) + "/" + DemoPlan.keysFile, with: Array(key.utf8))
            try HostFile.replace(
                HostFile.folder(of: file) + "/" + DemoPlan.secretFile, with: PeerSecrets.random().fileBytes)
            let loops = NodeSettings.defaultLoops(cores: HostProcess.coreCount / plan.nodes.count)
            try HostFile.replace(file, with: plan.settings(loops: loops))
        } catch {
            throw CommandFailure(kind: .negative, message: "\(error)")
        }
    }

    /// The nodes' own flags.
    private var passedOn: [String] {
        var words: [String] = []
        if let loops = settings.loops { words += ["--loops", loops] }
        if let memory = settings.memory { words += ["--memory", memory] }
        return words + settings.assignments.flatMap { ["--set", $0] }
    }
}
