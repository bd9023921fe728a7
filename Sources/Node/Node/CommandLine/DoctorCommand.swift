import ArgumentParser
import Client
import Cluster
import Host
import JobEngine
import JobsAPI
import Reactor
import Settings

/// `tribe doctor`: looks for what would keep a node from running well here.
struct DoctorCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check limits, memory, clock, ports and libraries of this machine.",
        discussion: """
            Starts nothing, and says how to fix each problem. With --node it also tries to reach the other nodes. \
            Exits with 0 if there are no errors (warnings are fine), else with 1. Run it as the same user, and in the \
            same unit or container, as the node. The node may be running. It also lists damaged job files.

            EXAMPLES
              tribe doctor                                  # this server, or `tribe dev`
              tribe doctor --config cluster.json --node n1  # for `tribe start`
              tribe doctor --json
            """)

    @Option(help: SettingFlags.serverFileHelp)
    var config: String?

    @Option(help: ArgumentHelp("Id of the node in the file.", valueName: "id"))
    var node: String?

    @OptionGroup var settings: SettingFlags

    @Flag(help: "Print JSON, for programs.")
    var json = false

    func run() throws {
        let reading = SettingsReader(sources: settings.serverSources(file: config, nodeID: node)).read()
        try reading.exitIfWrong()
        let settings = reading.settings
        var facts = try HostFacts(lookingFor: settings)
        for folder in dataDirectories(settings) { facts.checkJobFiles(in: folder, partitions: settings.jobPartitions) }
        let doctor = Doctor(settings, on: facts)
        if json {
            Terminal.print(doctor.write)
        } else {
            HostProcess.writeToStandardOutput(doctor.text)
        }
        if !doctor.isWell { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
    }

    /// Without a node's id, those of all nodes in the roster.
    private func dataDirectories(_ settings: NodeSettings) -> [String] {
        let ids = (settings.ownNode.map { [$0] } ?? settings.roster).map(\.id.text)
        let folder = ServerFolder(path: HostFile.folder(of: config ?? AdminFile.settingsPath ?? ""))
        let paths = ids.flatMap { [settings.dataDir?.replacing("{id}", with: $0), folder.serviceDirectory(of: $0)] }
        return Set(paths.compactMap(\.self)).sorted()
    }
}

extension HostFacts {
    init(lookingFor settings: NodeSettings) throws {
        descriptorMax = HostProcess.descriptorMax
        memoryLimit = HostProcess.memoryLimit
        cores = HostProcess.coreCount
        refusesOvercommit = HostProcess.refusesOvercommit
        wallMilliseconds = HostProcess.wallMilliseconds
        isClockSynchronised = HostProcess.isClockSynchronised
        libraries = LibraryVersions.all
        hasTimeZones = !ZoneRules.read(["Europe/Brussels"]).isEmpty
        do {
            _ = try settings.jobs.pushKeysFile.map(PushKeys.read)
        } catch {
            pushKeysError = "\(error)"
        }
        secretMode = settings.secretFile.flatMap(HostFile.status)?.privateMode ?? "600"
        secretError = settings.secretFile.flatMap { path in
            do {
                _ = try PeerSecrets.read(path)
                return nil
            } catch {
                return "\(error)"
            }
        }
        portErrors = []
        do {
            tryPorts(try ListeningAddresses(of: settings), settings)
        } catch {
            portErrors = settings.listeningAddresses.map { ($0, "\(error)") }
        }
        guard let own = settings.ownNode else { return }
        peers = try Self.probe(Array(settings.roster.filter { $0.id != own.id }.prefix(Self.peersMax)), own, settings)
    }

    /// Goes by names alone, because a running node has its files locked.
    fileprivate mutating func checkJobFiles(in folder: String, partitions: Int) {
        for file in JobPartitionID.first(partitions).map({ JobFile(of: $0, in: folder) }) {
            if let damaged = file.damaged {
                damagedJobFiles.append((damaged, file.exists))
            } else if !file.exists, file.hasWALOrRedoLog {
                missingJobFiles.append(file.path)
            }
        }
    }

    private mutating func tryPorts(_ addresses: ListeningAddresses, _ settings: NodeSettings) {
        ownName = addresses.ownName
        let running = RunningNode.all.filter { $0.cluster == settings.cluster }
        for (text, address) in zip(settings.listeningAddresses, addresses.all) {
            do throws(UVError) {
                try address.tryListening()
            } catch {
                // A node's settings may have changed since it started, so its claim must be there too.
                let holder = running.first { $0.addresses.contains(address.description) }
                if let holder, PortClaim.exists(on: address) {
                    portHolders[text] = holder.id
                } else {
                    portErrors.append((text, "\(error)"))
                }
            }
        }
    }

    private static let peersMax = 50
    /// Milliseconds for all peers to answer.
    private static let peerTime = 4_000

    private static func probe(
        _ nodes: [RosterNode], _ own: RosterNode, _ settings: NodeSettings
    ) throws -> [(id: NodeID, fault: String?)] {
        HostProcess.ignoreBrokenPipes()
        let secrets = settings.secretFile.flatMap { try? PeerSecrets.read($0).texts }
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let probe = try loop.wait {
            try PeerProbe(loop: loop, own: own.id, cluster: settings.cluster, secrets: secrets, nodes: nodes)
        }
        _ = Polling(for: peerTime).until { _ in loop.wait { probe.outcomes.count } == nodes.count }
        let outcomes = loop.wait {
            probe.close()
            return probe.outcomes
        }
        return nodes.enumerated().map { index, node in
            (node.id, outcomes[index, default: .dial(.timedOut)]?.likelyCause(at: node))
        }
    }
}

extension Doctor {
    var text: String {
        diagnostics.map { diagnostic in
            let mark =
                switch diagnostic.severity {
                case .ok: Terminal.coloured("ok     ", .green)
                case .warning: Terminal.coloured("warning", .yellow)
                case .fault: Terminal.coloured("ERROR  ", .red)
                }
            let subject = diagnostic.subject + String(repeating: " ", count: max(0, 12 - diagnostic.subject.count))
            let fix = diagnostic.fix.isEmpty ? "" : "         \(diagnostic.fix)\n"
            return "\(mark)  \(subject) \(diagnostic.detail)\n" + fix
        }.joined()
    }

    func write(to json: inout JSONWriter) {
        json.key("ok")
        json.bool(isWell)
        json.key("findings")
        json.array { json in
            for diagnostic in diagnostics {
                json.object { json in
                    let fields = [
                        ("severity", diagnostic.severity.rawValue), ("subject", diagnostic.subject),
                        ("detail", diagnostic.detail), ("fix", diagnostic.fix),
                    ]
                    for (name, value) in fields where !value.isEmpty {
                        json.key(name)
                        json.string(value)
                    }
                }
            }
        }
    }
}
