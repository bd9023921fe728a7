import Web

/// The manual of the Redis commands, made from the command table: docs/commands.md.
struct CommandManual {
    let table: CommandTable

    var text: String {
        let all = table.commands.flatMap { $0.subcommands.isEmpty ? [$0] : $0.subcommands }
        var lines = [Self.head]
        for group in CommandGroup.allCases {
            let commands = all.filter { $0.group == group && !$0.name.hasSuffix("|help") }
            guard !commands.isEmpty else { continue }
            lines += ["", "## \(group.title)", "", "|command|words|what it does|cost|role|", "|-|-|-|-|-|"]
            lines += commands.sorted { $0.name < $1.name }.map(row)
        }
        return lines.joined(separator: "\n") + "\n"
    }

    private static let head = """
        # Commands

        Generated from the command table: `TRIBE_WRITE_MANUAL=1 swift test --filter CommandManual`.

        Commands match those of Redis 7.0, except where [redis.md](redis.md) says otherwise. Each command with
        subcommands also has `HELP`. *Words* includes the name, and `3+` means three or more. An empty *cost* is O(1).
        *Role* is the role that a token needs: *any* means that every token will do, *open* that none is needed.
        Commands marked † are not available over HTTP.
        """

    private func row(of command: Command) -> String {
        let name = command.name.uppercased().replacing("|", with: " ")
        let cells = [
            "`\(name)`" + (UpstashFront.isOffered(command) ? "" : "†"),
            command.arity >= 0 ? "\(command.arity)" : "\(-command.arity)+",
            String(command.summary.replacing("|", with: "\\|").dropLast()),
            command.complexity == "O(1)" ? "" : command.complexity,
            Self.role(of: command),
        ]
        return "|" + cells.joined(separator: "|") + "|"
    }
}

extension CommandManual {
    private static func role(of command: Command) -> String {
        if command.roles.contains(.open) { return "open" }
        return command.roles.contains(.authenticated) ? "any" : command.roles.names.joined(separator: ", ")
    }
}

extension CommandGroup {
    /// As a heading.
    fileprivate var title: String {
        switch self {
        case .string: "Strings"
        case .bitmap: "Bitmaps"
        case .list: "Lists"
        case .hash: "Hashes"
        case .set: "Sets"
        case .sortedSet: "Sorted sets"
        case .stream: "Streams"
        case .geo: "Geospatial indexes"
        case .hyperloglog: "HyperLogLog"
        case .generic: "Keys"
        case .connection: "Connection"
        case .server: "Server"
        case .pubsub: "Publish and subscribe"
        case .transactions: "Transactions"
        case .scripting: "Scripts"
        case .cluster: "Cluster"
        }
    }
}
