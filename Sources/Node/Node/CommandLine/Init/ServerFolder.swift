import Client
import Reactor
import Settings

/// The folder that `tribe init` fills.
struct ServerFolder {
    let path: String

    private static let fileBytesMax = 1 << 20

    /// scripts/deploy/debian/cluster.json without its whitespace.
    private static let packaged = """
        {"cluster":"tribe","generation":1,"nodes":[{"id":"n1","host":"127.0.0.1","peer":7400,"http":8080,"resp":6380}],\
        "cache":{"snapshot":{"every":"15m"}},"groups":{"durable":true}}
        """

    /// Reads the files as their node would, in a scratch folder. The certificate does not exist yet.
    static func check(_ files: ServerFiles, node: String?) throws -> NodeSettings {
        let scratch = ServerFolder(path: try HostFile.makeTemporaryFolder(prefix: "tribe-init"))
        defer { HostFile.removeFolder(scratch.path) }
        try scratch.write(files)
        let flags = ["tls.cert", "tls.key"].map { SettingsSources.Flag(name: $0, key: $0, text: "") }
        let sources = SettingsSources(file: scratch[.settings], nodeID: node, flags: flags)
        let reading = SettingsReader(sources: sources).read()
        do throws(SettingFaults) {
            guard reading.faults.isEmpty else { throw SettingFaults(all: reading.faults) }
            _ = try NamedFiles(of: reading, sources)
        } catch {
            let lines = error.all.map { "\($0)".replacing(scratch.path + "/", with: "") }
            throw CommandFailure(kind: .usage, message: (["nothing was written:"] + lines).joined(separator: "\n"))
        }
        return reading.settings
    }

    subscript(name: ServerFiles.Name) -> String { "\(path)/\(name.rawValue)" }

    /// The files as they are now. join.json is made from the others.
    func read() throws(CommandFailure) -> ServerFiles {
        var texts: [ServerFiles.Name: String] = [:]
        for name in ServerFiles.Name.allCases where name != .join {
            if name == .slack, HostFile.status(of: self[name]) == nil { continue }
            do {
                let bytes = try HostFile.text(of: self[name], bytesMax: Self.fileBytesMax)
                texts[name] = String(decoding: bytes, as: UTF8.self)
            } catch {
                throw CommandFailure(
                    kind: .usage, message: "\(error). Run this as root on a server that `tribe init` has set up")
            }
        }
        return ServerFiles(texts: texts)
    }

    /// Replaces no file but the package's own cluster.json.
    func fill(with files: ServerFiles) throws {
        let present = (try? HostFile.contents(of: self[.settings], bytesMax: 4 << 10)) ?? []
        let isPackaged = present.filter { $0 > 0x20 }.elementsEqual(Self.packaged.utf8)
        let taken = ServerFiles.Name.allCases.filter {
            files[$0] != nil && HostFile.status(of: self[$0]) != nil && !($0 == .settings && isPackaged)
        }
        guard taken.isEmpty else {
            throw CommandFailure(
                kind: .usage,
                message: "\(path) already has \(taken.map(\.rawValue).joined(separator: ", ")). If no cluster needs "
                    + "them, move them away; or name another folder with --dir")
        }
        if HostFile.status(of: path) == nil {
            try HostFile.makeFolder(path)
            try HostFile.share(path, mode: 0o755)
        }
        // The unit reads only this folder. With any other, tribe@n1 may be a node in production.
        if isPackaged, path.split(separator: "/") == AdminFile.folder.split(separator: "/") { try stopPackagedNode() }
        try write(files)
    }

    private func write(_ files: ServerFiles) throws(HostFile.Fault) {
        var written: [String] = []
        do {
            for name in ServerFiles.Name.allCases {
                guard let text = files[name] else { continue }
                try HostFile.replace(self[name], with: Array(text.utf8))
                written.append(self[name])
                switch name {
                case .settings: try HostFile.share(self[name], mode: 0o644)
                case .secret, .slack, .pushKeys, .tokens: try HostFile.shareWithService(self[name])
                case .app, .admin, .join: break
                }
            }
        } catch {
            // Otherwise they would stand in the way of the next try.
            written.forEach(HostFile.remove)
            throw error
        }
    }

    private func stopPackagedNode() throws {
        let (loop, end) = (try EventLoop(index: 0), ExitSignal())
        let command = "systemctl disable --now tribe@n1"
        try loop.wait {
            let script = "! command -v systemctl >/dev/null || " + command
            _ = try ChildProcess(loop: loop, program: "/bin/sh", arguments: ["-c", script]) { _, line in
                HostProcess.writeToStandardError(line + "\n")
            } onEnd: { how in
                end.signal(code: how == .exited(code: 0) ? 0 : 1)
            }
        }
        guard end.wait() == 0 else {
            throw CommandFailure(kind: .negative, message: "nothing was written: `\(command)` failed; run this as root")
        }
    }
}
