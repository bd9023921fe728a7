import ArgumentParser
import Foundation

@testable import Node

/// docs/cli.md, written from the same description that `--help` prints. Options that many commands share are explained
/// once, at the top.
enum CommandLineManual {
    static func text() throws -> String {
        let help = try JSONDecoder().decode(HelpDump.self, from: Data(TribeCommand._dumpHelp().utf8))
        let chapters = (help.command.subcommands ?? []).filter { $0.commandName != "help" }.map(chapter)
        return lead + chapters.joined()
    }

    private static let shared: Set<String> = [
        "url", "timeout", "json", "loops", "memory", "set", "reason", "version", "help",
    ]

    private static let lead = """
        # The command line

        <!-- Generated from the program's help texts: TRIBE_WRITE_MANUAL=1 swift test --filter CommandLineManual -->

        `tribe help cache set` prints the help of one command.

        Results go to standard output, messages to standard error. `NO_COLOR` turns colours off.

        | options of several commands | |
        |---|---|
        | `--url <url>` | Overrides `TRIBE_URL`; without either, the URL and token in `/etc/tribe/admin.env`, \
        else `http://127.0.0.1:8080`. That token also goes to any node of the same cluster |
        | `--timeout <duration>` | How long to wait; default: 5s, `drain` 5m, `import`, `export` and \
        `status --wait` 30s. For `worker`: the limit of an attempt, by default none |
        | `--json` | Print JSON for programs, one object per line in lists; `alerts history` prints one document |
        | `--loops <n>`, `--memory <size>` | Event loops and cache memory of the node |
        | `--set <key=value>` | Any [setting](settings.md); may be repeated |
        | `--reason <text>` | Why you override a breaker or silence an alert, for other operators and the audit log |

        | variable | |
        |---|---|
        | `TRIBE_URL` | The node to ask, or several with commas: a command uses the first that is ready. \
        Proxy variables are ignored |
        | `TRIBE_TOKEN` | The access token. It cannot be passed as an argument, because other users could see it there |
        | `TRIBE_CA_FILE` | PEM file of certificates to trust for `https`, instead of the system's |
        | `SSL_CERT_FILE`, `SSL_CERT_DIR` | Where the system's certificates are, for commands and for a node's alerts |

        | exit code | |
        |---:|---|
        | 0 | Done |
        | 1 | The answer is no: the key does not exist, the cluster has a problem, the node refused. For `dev` and \
        `start`: the node could not start, or a second signal stopped it |
        | 2 | Wrong arguments, environment or settings, or a port that is taken |
        | 3 | No node answered |
        | 4 | The token is missing, wrong, or lacks a role |

        """

    /// An option that several subcommands share is explained at the first, and only named at the others.
    private static func chapter(of command: HelpDump.Command) -> String {
        var items = command.options.map { "- `\($0.usage)` \($0.text)" }
        var explained: Set<HelpDump.Option> = []
        for subcommand in command.subcommands ?? [] {
            let repeated = subcommand.options.filter(explained.contains).map { " [\($0.name)]" }
            let explanation = subcommand.paragraphs.joined(separator: " ")
            items.append("- **`\(subcommand.usage)\(repeated.joined())`** \(explanation)")
            items += subcommand.options.filter { !explained.contains($0) }.map { "  - `\($0.usage)` \($0.text)" }
            items += subcommand.examples.map { $0.isEmpty ? "" : "  " + $0 }
            explained.formUnion(subcommand.options)
        }
        let lines =
            ["", "## tribe \(command.usage)", "", command.paragraphs.joined(separator: "\n\n")]
            + command.examples.dropLast() + (items.isEmpty ? [] : [""] + items)
        return "\n" + lines.joined(separator: "\n").trimmingCharacters(in: .newlines) + "\n"
    }

    /// The parts of ArgumentParser's help dump that the manual needs.
    private struct HelpDump: Decodable {
        let command: Command

        struct Command: Decodable {
            let commandName: String
            let abstract: String?
            let discussion: String?
            let arguments: [Argument]?
            let subcommands: [Command]?

            var usage: String {
                let values = (arguments ?? []).filter { $0.kind == "positional" }.map { argument in
                    let value = "<\(argument.valueName ?? "")>" + (argument.isRepeating ? "..." : "")
                    return argument.isOptional ? "[\(value)]" : value
                }
                return ([commandName] + values).joined(separator: " ")
            }

            /// As a code block between empty lines.
            var examples: [String] {
                let parts = (discussion ?? "").split(separator: "EXAMPLES\n", omittingEmptySubsequences: false)
                guard parts.count > 1 else { return [] }
                let lines = parts[1].split(separator: "\n").prefix { $0.hasPrefix("  ") }
                return ["", "```"] + lines.map { String($0.dropFirst(2)) } + ["```", ""]
            }

            /// Without the examples.
            var paragraphs: [String] {
                let parts = (discussion ?? "").split(separator: "EXAMPLES\n", omittingEmptySubsequences: false)
                let text = (abstract ?? "") + " " + (parts.first ?? "")
                return text.split(separator: "\n\n").map { paragraph in
                    let words = paragraph.split(whereSeparator: \.isWhitespace)
                    // The lead says this once.
                    return words.joined(separator: " ").replacing(" --json prints one object per line.", with: "")
                }
            }

            var options: [Option] {
                (arguments ?? []).filter(\.isOwnOption).map { argument in
                    let names = (argument.names ?? []).map { ($0.kind == "short" ? "-" : "--") + $0.name }
                    let name = names.joined(separator: ", ")
                    let value = argument.kind == "option" ? " <\(argument.valueName ?? "")>" : ""
                    return Option(name: name, usage: name + value, text: argument.abstract ?? "")
                }
            }
        }

        struct Option: Hashable {
            let name: String
            let usage: String
            let text: String
        }

        struct Argument: Decodable {
            let kind: String
            let names: [Name]?
            let valueName: String?
            let abstract: String?
            let isOptional: Bool
            let isRepeating: Bool
            let shouldDisplay: Bool

            var isOwnOption: Bool {
                kind != "positional" && shouldDisplay && !(names ?? []).contains { shared.contains($0.name) }
            }
        }

        struct Name: Decodable {
            let kind: String
            let name: String
        }
    }
}
