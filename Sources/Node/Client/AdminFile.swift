import Reactor

/// admin.env, with which root can run commands on a server that `tribe init` has set up.
package struct AdminFile {
    package static let folder = "/etc/tribe"

    private let lines: [Substring]

    /// Nil: there is none that this user may read.
    init?() {
        guard let bytes = try? HostFile.text(of: Self.folder + "/admin.env", bytesMax: 64 << 10) else { return nil }
        lines = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).map {
            $0.drop(while: \.isWhitespace).trimmingPrefix("export ")
        }
    }

    /// Neither URLs nor tokens have spaces or quotes of their own.
    subscript(name: String) -> String? {
        guard let line = lines.last(where: { $0.hasPrefix(name + "=") }) else { return nil }
        return String(line.dropFirst(name.count + 1)).filter { !$0.isWhitespace && !"\"'".contains($0) }
    }
}
