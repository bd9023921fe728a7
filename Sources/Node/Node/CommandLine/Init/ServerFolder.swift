import Client
import Cluster
import Reactor
import Settings

/// The folder that `tribe init` fills.
struct ServerFolder {
    let path: String

    private static let fileBytesMax = 1 << 20

    /// scripts/deploy/debian/cluster.json without its whitespace, and that of earlier packages.
    private static let packaged = ["}", #","cache":{"snapshot":{"every":"15m"}}}"#].map { end in
        #"{"cluster":"tribe","generation":1,"#
            + #""nodes":[{"id":"n1","host":"127.0.0.1","peer":7400,"http":8080,"resp":6380}]"# + end
    }

    /// Reads the files as their node would, in a scratch folder. The certificate does not exist yet.
    ///
    /// - Returns: the settings, and the paths that they give the files. These and `dataDir` are full, or relative to
    ///   the settings' folder.
    static func check(_ files: ServerFiles, node: String?) throws -> (NodeSettings, paths: [ServerFiles.Name: String]) {
        let scratch = ServerFolder(path: try HostFile.makeTemporaryFolder(prefix: "tribe-init"))
        defer { HostFile.removeFolder(scratch.path) }
        try scratch.write(files, ServerLayout())
        let paths = scratch.namedPaths(node: node).filter { files[$0.key] != nil }
        let copies = ServerFiles.Name.allCases.compactMap { name in
            paths[name] == nil ? nil : name.setting.map { ($0.key, scratch[name]) }
        }
        let flags = ([("tls.cert", ""), ("tls.key", "")] + copies).map {
            SettingsSources.Flag(name: $0, key: $0, text: $1)
        }
        let sources = SettingsSources(file: scratch[.settings], nodeID: node, flags: flags)
        let reading = SettingsReader(sources: sources).read()
        do throws(SettingErrors) {
            // The flags have taken away the certificate that a public address needs.
            let errors = reading.errors.filter { $0.hint != NodeSettings.publicAddressHint }
            guard errors.isEmpty else { throw SettingErrors(all: errors) }
            _ = try NamedFiles(of: reading, sources)
        } catch {
            let lines = error.all.map { "\($0)".replacing(scratch.path + "/", with: "") }
            throw CommandFailure(kind: .usage, message: (["nothing was written:"] + lines).joined(separator: "\n"))
        }
        let shorten = { (path: String) in String(path.trimmingPrefix(scratch.path + "/")) }
        var settings = reading.settings
        settings.dataDir = settings.dataDir.map(shorten)
        return (settings, paths.mapValues(shorten))
    }

    subscript(name: ServerFiles.Name) -> String { "\(path)/\(name.rawValue)" }

    var fullPath: String { path.hasPrefix("/") ? path : "\(HostFile.workingFolder)/\(path)" }

    private var isReadByService: Bool { path.split(separator: "/") == AdminFile.folder.split(separator: "/") }

    /// The `dataDir` that the package's unit sets, if it reads this folder.
    func serviceDirectory(of node: String) -> String? { isReadByService ? "/var/lib/tribe/\(node)" : nil }

    /// The places where a node may keep its data, once this folder has the settings that `check` has returned.
    func dataDirectories(under settings: NodeSettings) -> [String] {
        let named = settings.dataDir.map { $0.hasPrefix("/") ? $0 : "\(fullPath)/\($0)" }
        return [named, serviceDirectory(of: settings.nodeID)].compactMap(\.self)
    }

    /// The files as they are now, from the paths in the settings. join.json is made from the others.
    func read() throws(CommandFailure) -> ServerFiles {
        let paths = namedPaths(node: ownNode)
        var texts: [ServerFiles.Name: String] = [:]
        for name in ServerFiles.Name.allCases where name != .join {
            if paths[name] == nil, !name.isRequired, HostFile.status(of: self[name]) == nil { continue }
            do {
                texts[name] = try HostFile.text(of: paths[name] ?? self[name], bytesMax: Self.fileBytesMax)
            } catch {
                throw CommandFailure(
                    kind: .usage, message: "\(error). Run this as root on a server that `tribe init` has set up")
            }
        }
        return ServerFiles(texts: texts)
    }

    /// For paths with `{id}`: the first node whose files are all on this server.
    private var ownNode: String? {
        guard namedPaths(node: nil).values.contains(where: { $0.contains("{id}") }) else { return nil }
        return settings(node: nil).roster.map(\.id.text).first { id in
            namedPaths(node: id).values.allSatisfy { HostFile.status(of: $0) != nil }
        }
    }

    private func namedPaths(node: String?) -> [ServerFiles.Name: String] {
        let settings = settings(node: node)
        var paths: [ServerFiles.Name: String] = [:]
        for name in ServerFiles.Name.allCases { paths[name] = name.setting.flatMap { settings[keyPath: $0.path] } }
        return paths
    }

    /// As far as they can be read. `check` reports their errors.
    private func settings(node: String?) -> NodeSettings {
        SettingsReader(sources: SettingsSources(file: self[.settings], nodeID: node)).read().settings
    }

    /// Replaces no file but the package's own cluster.json. Calls `beforeWriting` once the package's node has stopped.
    func fill(with files: ServerFiles, _ layout: ServerLayout, beforeWriting: () throws -> Void) throws {
        let present = (try? HostFile.contents(of: self[.settings], bytesMax: 4 << 10)) ?? []
        let isPackaged = Self.packaged.contains(String(decoding: present.filter { $0 > 0x20 }, as: UTF8.self))
        let taken = ServerFiles.Name.allCases.filter {
            files[$0] != nil && HostFile.status(of: "\(path)/\(layout[$0])") != nil && !($0 == .settings && isPackaged)
        }
        guard taken.isEmpty else {
            throw CommandFailure(
                kind: .usage,
                message: "\(path) already has \(taken.map { layout[$0] }.joined(separator: ", ")). If no cluster "
                    + "needs them, move them away; or name another folder with --dir")
        }
        if HostFile.status(of: path) == nil {
            try HostFile.makeFolder(path)
            try HostFile.share(path, mode: 0o755)
        }
        // The unit reads only this folder. With any other, tribe@n1 may be a node in production.
        if isPackaged, isReadByService { try stopPackagedNode() }
        try beforeWriting()
        try write(files, layout)
    }

    private func write(_ files: ServerFiles, _ layout: ServerLayout) throws(HostFile.Failure) {
        var written: [String] = []
        do {
            for name in ServerFiles.Name.allCases {
                guard let text = files[name] else { continue }
                let file = "\(path)/\(layout[name])"
                try HostFile.replace(file, with: Array(text.utf8))
                written.append(file)
                switch name {
                case .settings: try HostFile.share(file, mode: 0o644)
                case .secret, .slack, .pushKeys, .tokens: try HostFile.shareWithService(file)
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
        let loop = try EventLoop(index: 0)
        let end = ExitSignal()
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
