extension Command {
    /// As COMMAND INFO describes it: ten fields.
    var description: Reply {
        return .array([
            .text(name), .integer(arity), .set(flagNames.map { .status($0) }),
            .integer(keys.isCounted ? 0 : keys.first), .integer(keys.isCounted ? 0 : keys.last),
            .integer(keys.isCounted ? 0 : keys.step), .set(categories.map { .status($0) }), .set([]),
            .set(KeyUse.of(self).map(\.description)),
            subcommands.isEmpty ? .set([]) : .array(subcommands.map(\.description)),
        ])
    }

    private var flagNames: [StaticString] {
        flags.names + (keys.isCounted ? ["no_mandatory_keys", "movablekeys"] : [])
    }

    /// As COMMAND DOCS documents it: its name and a map.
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
    /// Where the keys begin and how they go on.
    fileprivate var description: Reply {
        guard !keys.isCounted else { return descriptionOfCounted }
        let last = keys.last < 0 ? keys.last : keys.last - keys.first
        return .map([
            .text("flags"), .set(flags.map { .status($0) }),
            .text("begin_search"),
            .map([.text("type"), .text("index"), .text("spec"), .map([.text("index"), .integer(keys.first)])]),
            .text("find_keys"),
            .map([
                .text("type"), .text("range"), .text("spec"),
                .map([
                    .text("lastkey"), .integer(last), .text("keystep"), .integer(keys.step), .text("limit"),
                    .integer(0),
                ]),
            ]),
        ])
    }

    private var descriptionOfCounted: Reply {
        .map([
            .text("flags"), .set(flags.map { .status($0) }),
            .text("begin_search"),
            .map([.text("type"), .text("index"), .text("spec"), .map([.text("index"), .integer(keys.first - 1)])]),
            .text("find_keys"),
            .map([
                .text("type"), .text("keynum"), .text("spec"),
                .map([
                    .text("keynumidx"), .integer(0), .text("firstkey"), .integer(1), .text("keystep"),
                    .integer(keys.step),
                ]),
            ]),
        ])
    }
}
