import Cluster
import Reactor
import RedisCommands
import Web

/// How a script was called and what its caller may do.
///
/// A script runs on the node of its keys, which knows nothing of the connection. So unless the defaults apply, binding
/// turns `EVAL script n names… args…` into `scoped-eval script m keys… args… scope`. In a group one more key is added,
/// so that even a script without keys goes to the group's partition.
struct ScriptScope {
    var isByName = false
    var isReadOnly = false
    var database = DatabaseID.zero
    var roles = Roles.everything
    /// The caller's token is limited to some keys, and only the declared ones were checked against it.
    var isConfined = false

    static let commands: [Command] = [
        command("eval", ScriptScope()), command("evalsha", ScriptScope(isByName: true)),
        command("eval_ro", ScriptScope(isReadOnly: true)),
        command("evalsha_ro", ScriptScope(isByName: true, isReadOnly: true)),
    ]

    /// Whether the default scope would allow more than `caller` may do.
    static func restricts(_ caller: Caller) -> Bool {
        caller.patterns != nil || !caller.roles.satisfy(.read) || !caller.roles.satisfy(.write)
    }

    static func bind(_ queued: QueuedCommand, _ caller: Caller) -> QueuedCommand {
        let (list, database) = (queued.list, queued.database)
        let arguments = list.arguments
        // With a wrong number of keys the handler fails before it runs anything.
        guard let places = try? ScriptRunner.keyPlaces(arguments) else { return queued }
        let name = Array("scoped-\(queued.command.name)".utf8)
        guard let command = CommandTable.hidden.command(named: name.span) else {
            preconditionFailure("'\(queued.command.name)' is not a script")
        }
        var words = ArgumentList([name])
        words.append(word: 1, of: arguments)
        words.append(bytes: Array("\(places.count + (database.isGroup ? 1 : 0))".utf8))
        for place in places { words.append(bytes: database.key(for: arguments[place])) }
        if database.isGroup { words.append(bytes: database.key(for: Span())) }
        for index in places.upperBound..<arguments.count { words.append(word: index, of: arguments) }
        words.append(bytes: [database.number, caller.roles.rawValue, caller.patterns == nil ? 0 : 1])
        return QueuedCommand(command: command, list: words, database: database)
    }

    private static func command(_ name: String, _ base: ScriptScope) -> Command {
        .hidden(
            "scoped-\(name)", arity: -4, base.isReadOnly ? [.readonly, .script] : [.script, .mayReplicate],
            keys: .counted(at: 2),
            .keyed { keys, arguments throws(CommandError) in
                var scope = base
                let words = try scope.unbind(arguments)
                return try ScriptRunner.current.evaluate(words.arguments, scope, on: keys)
            })
    }

    /// Reads the scope from a bound call and returns the words that the client sent.
    private mutating func unbind(_ arguments: Arguments) throws(CommandError) -> ArgumentList {
        let (places, last) = (try ScriptRunner.keyPlaces(arguments), arguments.count - 1)
        let scope = arguments.bytes(last)
        guard scope.count == 3, let database = DatabaseID(stored: scope[0]), places.upperBound <= last,
            !database.isGroup || !places.isEmpty, places.allSatisfy({ DatabaseID(of: arguments[$0]) == database })
        else { throw .syntax }
        self.database = database
        roles = Roles(rawValue: scope[1])
        isConfined = scope[2] != 0
        let declared = places.dropLast(database.isGroup ? 1 : 0)
        var words = ArgumentList()
        for index in 0..<2 { words.append(word: index, of: arguments) }
        words.append(bytes: Array("\(declared.count)".utf8))
        for place in declared { words.append(DatabaseID.name(of: arguments[place])) }
        for index in places.upperBound..<last { words.append(word: index, of: arguments) }
        return words
    }
}
