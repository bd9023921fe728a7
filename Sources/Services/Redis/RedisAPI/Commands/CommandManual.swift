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
            let sorted = commands.sorted { $0.name < $1.name }
            lines += ["", "## \(group.title)", ""]
            lines += byCost(sorted.filter { !Self.differs($0) })
            let described = sorted.filter(Self.differs)
            if !described.isEmpty { lines += [""] + oneByOne(described) }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// These commands behave differently in Tribe, and get a row each. The others are listed only by cost and role.
    private static let described: Set<Substring> = [
        "copy", "keys", "object", "unlink", "auth", "client|getredir", "client|no-evict", "client|no-touch",
        "client|tracking", "wait", "acl|whoami", "config|rewrite", "debug", "role",
    ]

    private static func differs(_ command: Command) -> Bool {
        described.contains(command.name[...]) || described.contains(command.name.prefix { $0 != "|" })
    }

    private static let head = """
        # Commands

        <!-- Generated from the command table: TRIBE_WRITE_MANUAL=1 swift test --filter CommandManual -->

        Commands match those of Redis 7.4, and the JSON commands those of Redis 8, with
        [some differences](redis-differences.md). `COMMAND DOCS` describes
        each, and those with subcommands also have `HELP`. Most are listed by their cost in Tribe and the role that a
        token needs: *any* means that every token will do, *open* that none is needed. *Words* includes the name, and an
        empty *cost* is O(1). Commands marked † are not available over HTTP. Some calls of `FLUSHDB`, `CONFIG`,
        `CLIENT LIST`, `SUBSCRIBE` and `PSUBSCRIBE` [need less](security.md#roles). In a durable database, a script's
        change of a string takes time in proportion to its length.
        """

    private func byCost(_ commands: [Command]) -> [String] {
        let roles = Set(commands.map(Self.role)).sorted()
        let rows = Set(commands.map(\.complexity)).sorted().map { cost in
            let cells = roles.map { role in
                commands.filter { $0.complexity == cost && Self.role(of: $0) == role }.map(name).joined(separator: " ")
            }
            return [cost] + cells
        }
        return markdown(header: ["cost"] + roles, rows)
    }

    private func oneByOne(_ commands: [Command]) -> [String] {
        let rows = commands.map { command -> [String] in
            let words = command.arity >= 0 ? "\(command.arity)" : "\(-command.arity)+"
            let summary = String(command.summary.replacing("|", with: "\\|").dropLast())
            let cost = command.complexity == "O(1)" ? "" : command.complexity
            return [name(of: command), words, summary, cost, Self.role(of: command)]
        }
        return markdown(header: ["command", "words", "what it does", "cost", "role"], rows)
    }

    private func name(of command: Command) -> String {
        "`\(command.name.uppercased().replacing("|", with: " "))`" + (UpstashFront.isOffered(command) ? "" : "†")
    }

    private func markdown(header: [String], _ rows: [[String]]) -> [String] {
        ([header, header.map { _ in "-" }] + rows).map { "|" + $0.joined(separator: "|") + "|" }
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
        case .json: "JSON"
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
