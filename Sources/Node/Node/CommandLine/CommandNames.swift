import ArgumentParser
import Reactor

/// A word that should be a command and is none: `tribe stauts`.
struct UnknownCommand: Equatable {
    /// The parent command, such as `tribe cache`.
    let path: String
    let word: String
    /// The command that was probably meant.
    let suggestion: String?

    /// Looks at the words up to the first that belongs to a command. Nil: they are all commands.
    static func find(in words: [String]) -> UnknownCommand? {
        var command: any ParsableCommand.Type = TribeCommand.self
        var path: String = "tribe"
        for word in words {
            let subcommands = command.configuration.subcommands
            guard !subcommands.isEmpty, !word.hasPrefix("-"), word != "help" else { return nil }
            guard let next = subcommands.first(where: { name(of: $0) == word }) else {
                let suggestion = EditDistance.nearest(to: word, among: subcommands.map(name))
                return UnknownCommand(path: path, word: word, suggestion: suggestion)
            }
            command = next
            path += " \(word)"
        }
        return nil
    }

    static func name(of command: any ParsableCommand.Type) -> String {
        command.configuration.commandName ?? "\(command)".lowercased()
    }

    var message: String {
        let question = suggestion.map { " Did you mean '\(path) \($0)'?" } ?? ""
        return "tribe: '\(path)' has no command '\(word)'.\(question)\nUsage: \(path) <command>; see '\(path) --help'\n"
    }
}
