/// A value that a node has refused. Only the node knows the range of each value, so the command line finds the option
/// behind it by its name: `/debounce/for` came from `--debounce-for`, and `maxAttempts` from `--max-attempts`.
struct RefusedValue {
    /// A JSON pointer, or the name of a parameter or header. Empty if the node names none.
    let place: String
    let detail: String

    /// The options whose names differ from those in requests.
    private static let renamed = ["time-zone": "zone", "states": "state", "tags": "tag", "types": "type"]

    /// Returns nil if no option among `arguments` has this value's name.
    func option(among arguments: [String]) -> String? {
        let parts = place.split(separator: "/").filter { Int($0) == nil }.map { part in
            part.map { $0.isUppercase ? "-" + $0.lowercased() : String($0) }.joined()
        }
        let names = [parts.joined(separator: "-")] + parts.reversed()
        let words = arguments.prefix { $0 != "--" }
        // `tribe breakers settings` takes `openFor=30s`.
        let setting = place.split(separator: "/").joined(separator: ".")
        if !setting.isEmpty, words.contains(where: { $0.hasPrefix(setting + "=") }) { return setting }

        // `--url` names the node, and is in no request.
        let given = words.map { $0.prefix { $0 != "=" } }.filter { $0 != "--url" }
        return (names + names.compactMap { Self.renamed[$0] }).map { "--" + $0 }.first { given.contains($0[...]) }
    }
}

extension CommandFailure {
    /// Turns a node's refusal into a usage error if all that it refused came from options.
    func namingOptions(among arguments: [String]) -> CommandFailure {
        let lines = refused.compactMap { value in value.option(among: arguments).map { "\($0): \(value.detail)" } }
        guard !lines.isEmpty, lines.count == refused.count else { return self }
        return CommandFailure(kind: .usage, message: lines.joined(separator: "\n       "))
    }
}
