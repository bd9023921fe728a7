import Client

/// The names under which a server's files are written into its folder. Nothing here touches the disk.
///
/// A file gets the name that the settings give it, if that lies directly in the folder. A join file must not make root
/// write anywhere else, so for any other path the file keeps its usual name, and the operator moves it.
struct ServerLayout {
    struct Move {
        let from: String
        let to: String
    }

    private var names: [ServerFiles.Name: String] = [:]
    private(set) var moves: [Move] = []

    /// Every file has its usual name.
    init() {}

    /// - Parameters:
    ///   - folder: a full path.
    ///   - paths: as the settings have them: full, or relative to `folder`.
    init(of files: ServerFiles, in folder: String, paths: [ServerFiles.Name: String]) throws(CommandFailure) {
        let present = ServerFiles.Name.allCases.filter { files[$0] != nil }
        for name in present {
            guard let path = paths[name].map({ $0.hasPrefix("/") ? $0 : "\(folder)/\($0)" }) else { continue }
            let parts = Self.parts(of: path)
            if let last = parts.last, last != "..", parts.dropLast().elementsEqual(Self.parts(of: folder)) {
                names[name] = String(last)
            } else {
                moves.append(Move(from: "\(folder)/\(name.rawValue)", to: path))
            }
        }
        if let twice = present.map({ self[$0] }).first(where: { text in present.count { self[$0] == text } > 1 }) {
            throw CommandFailure(
                kind: .usage,
                message: "nothing was written: two files would be called \(Terminal.plain(twice)). Rename one of them "
                    + "in cluster.json")
        }
    }

    subscript(name: ServerFiles.Name) -> String { names[name] ?? name.rawValue }

    private static func parts(of path: String) -> [Substring] { path.split(separator: "/").filter { $0 != "." } }
}
