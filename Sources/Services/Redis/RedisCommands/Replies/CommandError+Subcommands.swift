package import Reactor

extension CommandError {
    /// The words do not fit the subcommand.
    package static func wrongWords(_ arguments: Arguments, of container: String) -> CommandError {
        let name = arguments.text(1).prefix(128)
        return CommandError(
            "ERR unknown subcommand or wrong number of arguments for '\(name)'. Try \(container) HELP.")
    }
}
