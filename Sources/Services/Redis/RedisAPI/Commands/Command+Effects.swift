import Reactor
import RedisCommands
import Web

// What a command does beyond what its role says.

extension Command {
    /// Whether it may change keys, reach subscribers, or change the node itself.
    var mayChangeNode: Bool {
        if isScript || !flags.isDisjoint(with: [.write, .mayReplicate]) { return true }
        return !roles.satisfy([.open, .authenticated, .read])
            && !["|get", "|list", "|len"].contains(where: name.hasSuffix)
    }

    /// Whether this call is a write that also answers with stored data, or copies it to another key. It then needs the
    /// role `read` as well.
    func readsWhileWriting(_ arguments: Arguments) -> Bool {
        // Both take their options after the key, and the last word of ZADD is a member.
        if name == "set" { return (3..<max(3, arguments.count)).contains { arguments.has("get", at: $0) } }
        // No score is spelt like an option, and options may repeat.
        if name == "zadd" {
            let options = (2..<max(2, arguments.count - 2)).prefix { index in
                Self.zaddOptions.contains { arguments.has($0, at: index) }
            }
            return options.contains { arguments.has("incr", at: $0) }
        }
        return Self.readingWrites.contains(name)
    }

    private static let zaddOptions: [StaticString] = ["nx", "xx", "gt", "lt", "ch", "incr"]

    /// Those with the key flag `access`, and those to which `KeyUse` gives no flags of their own.
    private static let readingWrites: Set<String> = Set(
        CommandTable.shared.rows.filter { command in
            command.flags.contains(.write)
                && KeyUse.of(command).contains { $0.flags.contains { $0.description == "access" } }
        }.map(\.name)
    ).union(["json.arrpop", "json.numincrby", "json.nummultby", "json.toggle", "xautoclaim", "xclaim", "xreadgroup"])
}

extension Roles {
    /// The error for a call of `command` that these roles do not allow.
    func refusal(of command: Command, _ arguments: Arguments, advice: @autoclosure () -> String = "") -> CommandError? {
        guard satisfy(command.roles) else { return .missingRole(for: command, advice: advice()) }
        guard !contains(.read), command.readsWhileWriting(arguments) else { return nil }
        return .noPermission(toRun: command, because: "it reads stored data, so its token also needs the role read")
    }
}
