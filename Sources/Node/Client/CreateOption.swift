import ArgumentParser

/// `--create`, for the commands that refuse a name which does not exist, because it is probably misspelt.
struct CreateOption: ParsableArguments {
    @Flag(help: "Go ahead although the name does not exist yet.")
    var create = false

    /// What the request's path needs at its end.
    var query: String { create ? "?create" : "" }
}
