import Reactor

/// admin.env, with which root can run commands on a server that `tribe init` has set up.
package struct AdminFile {
    package static let folder = "/etc/tribe"

    /// The settings file of this server, if there is one.
    package static var settingsPath: String? {
        let path = folder + "/cluster.json"
        return HostFile.status(of: path) == nil ? nil : path
    }

    /// The id of this server's node, whose URL `tribe init` puts first.
    package static var ownNode: String? {
        let nodes = nodes
        let first = (try? read())?.urls.first
        return nodes.count == 1 ? nodes[0].id : nodes.first { $0.url == first }?.id
    }

    /// From the settings file, with URLs in lower case.
    private static var nodes: [(id: String, url: String)] {
        guard let path = settingsPath, let text = try? HostFile.text(of: path, bytesMax: 4 << 20),
            let settings = try? JSONDocument(Array(text.utf8))
        else { return [] }
        let scheme = settings.root.member("tls")?.member("cert")?.string == nil ? "http" : "https"
        var nodes = [(id: String, url: String)]()
        var elements = settings.root.member("nodes")?.elements
        while let node = elements?.next() {
            guard let id = node.member("id")?.string, let host = node.member("host")?.string?.lowercased(),
                let port = node.member("http")?.integer(as: Int.self)
            else { continue }
            nodes.append((id, "\(scheme)://\(host.contains(":") ? "[\(host)]" : host):\(port)"))
        }
        return nodes
    }

    private let lines: [Substring]

    /// Nil: there is none that this user may read.
    static func read() throws(CommandFailure) -> AdminFile? {
        let path = folder + "/admin.env"
        guard (try? HostFile.check(path, .regular)) != nil else { return nil }
        do {
            return AdminFile(text: try HostFile.text(of: path, bytesMax: 64 << 10))
        } catch {
            throw CommandFailure(kind: .usage, message: "\(error)")
        }
    }

    package init(text: String) {
        lines = text.split(whereSeparator: \.isNewline).map { line in
            // As in a shell, a blank followed by # begins a comment.
            let end = zip(line.indices, line.dropFirst()).first { line[$0].isWhitespace && $1 == "#" }?.0
            return line[..<(end ?? line.endIndex)].drop(while: \.isWhitespace).trimmingPrefix("export ")
        }
    }

    private var urls: [String] { self["TRIBE_URL"].map { NodeAddresses($0.lowercased()).all } ?? [] }

    /// Whether every URL of `list` is one of this cluster. The admin token must not go anywhere else.
    func covers(_ list: String) -> Bool {
        Set(NodeAddresses(list.lowercased()).all).isSubset(of: urls + Self.nodes.map(\.url))
    }

    /// Neither URLs nor tokens have spaces or quotes of their own.
    package subscript(name: String) -> String? {
        guard let line = lines.last(where: { $0.hasPrefix(name + "=") }) else { return nil }
        return String(line.dropFirst(name.count + 1)).filter { !$0.isWhitespace && !"\"'".contains($0) }
    }
}
