import RedisCommands

extension Command {
    /// The ten fields that COMMAND INFO returns.
    var description: Reply {
        let fixed = keys.fixedPart
        return .array([
            .text(name), .integer(arity), .set(flagNames.map { .status($0) }),
            .integer(fixed.first), .integer(fixed.last),
            .integer(fixed.step), .set(categories.map { .status($0) }), .set([]),
            .set(KeyUse.of(self).map { $0.description(in: self) }),
            subcommands.isEmpty ? .set([]) : .array(subcommands.map(\.description)),
        ])
    }

    private var flagNames: [StaticString] {
        var names = flags.names
        if isScript { names.append("no_mandatory_keys") }
        if keys.isMovable { names.append("movablekeys") }
        return names
    }

    /// The name and map that COMMAND DOCS returns.
    var documentation: [Reply] {
        var fields: [Reply] = [
            .text("summary"), .text(summary), .text("since"), .text(since), .text("group"), .text(group.rawValue),
            .text("complexity"), .text(complexity),
        ]
        if !subcommands.isEmpty { fields += [.text("subcommands"), .map(subcommands.flatMap(\.documentation))] }
        return [.text(name), .map(fields)]
    }
}

extension KeyUse {
    /// The key specification: where the keys begin, and how to find the rest.
    fileprivate func description(in command: Command) -> Reply {
        let (begin, find) = specification(in: command)
        return .map([
            .text("flags"), .set(flags.map { .status($0) }), .text("begin_search"), begin, .text("find_keys"), find,
        ])
    }

    private func specification(in command: Command) -> (begin: Reply, find: Reply) {
        switch keys.search {
        case .fixed:
            let last = keys.last < 0 ? keys.last : keys.last - keys.first
            return (
                Self.step("index", ["index": .integer(keys.first)]),
                Self.step("range", ["lastkey": .integer(last), "keystep": .integer(keys.step), "limit": .integer(0)])
            )
        case .counted:
            return (
                Self.step("index", ["index": .integer(keys.first - 1)]),
                Self.step("keynum", ["keynumidx": .integer(0), "firstkey": .integer(1), "keystep": .integer(1)])
            )
        case .streams:
            let start = command.name == "xreadgroup" ? 4 : 1
            return (
                Self.step("keyword", ["keyword": .text("STREAMS"), "startfrom": .integer(start)]),
                Self.step("range", ["lastkey": .integer(-1), "keystep": .integer(1), "limit": .integer(2)])
            )
        case .destinationAndCounted, .sortStore, .geoStore:
            return (Self.step("unknown", [:]), Self.step("unknown", [:]))
        }
    }

    private static func step(_ type: String, _ fields: KeyValuePairs<String, Reply>) -> Reply {
        .map([.text("type"), .text(type), .text("spec"), .map(fields.flatMap { [Reply.text($0.key), $0.value] })])
    }
}

extension KeyPositions {
    /// The keys that are always in the same places, for clients that do not read key specifications.
    fileprivate var fixedPart: KeyPositions {
        switch search {
        case .fixed: self
        case .counted, .streams: .none
        case .destinationAndCounted, .sortStore, .geoStore: .one
        }
    }
}
