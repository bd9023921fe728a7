import ArgumentParser
import Client
import Reactor
import Settings

/// `tribe config`: looks at settings without starting anything.
struct ConfigCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Check a settings file, or show a node's effective settings.",
        discussion: """
            EXAMPLES
              tribe config check cluster.json
              tribe config show --config cluster.json --node n1 --origin
            """,
        subcommands: [Check.self, Show.self])

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Report every mistake in a settings file.",
            discussion: """
                Starts and changes nothing. Exits with 0 if the file is correct and with 2 otherwise; each mistake is \
                one line with its position, what is wrong, and what to write instead. With --node, the check includes \
                the TRIBE_ environment variables, the node's addresses, and the files that it would read (tokens, \
                secret, certificate).

                EXAMPLES
                  tribe config check cluster.json
                  tribe config check cluster.json --node n1     # with n1's files and variables
                  tribe config check cluster.json --json
                """)

        @Argument(help: "The settings file. (default: /etc/tribe/cluster.json)")
        var file: String?

        @Option(help: ArgumentHelp("The same, as other commands name it.", valueName: "file"))
        var config: String?

        @Option(help: ArgumentHelp("Check everything that this node would read.", valueName: "id"))
        var node: String?

        @Flag(help: "Print mistakes as JSON.")
        var json = false

        func validate() throws {
            if file != nil, config != nil { throw ValidationError("give a file or --config, not both") }
        }

        func run() throws {
            guard let file = file ?? config ?? AdminFile.settingsPath else {
                throw ValidationError("There is no /etc/tribe/cluster.json: name the settings file.")
            }
            let variables = node == nil ? [] : HostProcess.environment(prefix: "TRIBE_")
            let sources = SettingsSources(file: file, nodeID: node, variables: variables)
            var reading = SettingsReader(sources: sources).read()
            if node != nil, reading.errors.isEmpty {
                do throws(SettingErrors) {
                    _ = try NamedFiles(of: reading, sources)
                    let refusals = StartRefusals(reading: reading, sources: sources)
                    try refusals.checkAddresses()
                    if refusals.hasLostRegistry { reading.errors = [refusals.lostRegistry] }
                } catch {
                    reading.errors = error.all
                }
            }
            if json {
                HostProcess.writeToStandardOutput(ConfigCommand.document(of: reading))
            } else if reading.errors.isEmpty {
                let count = reading.settings.roster.count
                let generation = reading.settings.generation
                HostProcess.writeToStandardOutput(
                    "\(file): nothing is wrong; \(count) node\(count == 1 ? "" : "s"), generation \(generation)\n")
            } else {
                HostProcess.writeToStandardError(reading.errorLines.map { "\($0)\n" }.joined())
            }
            if !reading.errors.isEmpty { throw ExitCode(2) }
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the effective value of every setting.",
            discussion: """
                Flags override the environment, which overrides the file, which overrides the defaults. Secrets are \
                not shown.

                EXAMPLES
                  tribe config show        # the settings of this server, or of `tribe dev`
                  tribe config show --config cluster.json --node n1 --origin
                """)

        @Option(help: SettingFlags.serverFileHelp)
        var config: String?

        @Option(help: ArgumentHelp("Id of the node in the file.", valueName: "id"))
        var node: String?

        @OptionGroup var settings: SettingFlags

        @Flag(help: "Show where each value comes from.")
        var origin = false

        @Flag(help: "Print JSON.")
        var json = false

        func run() throws {
            let reading = SettingsReader(sources: settings.serverSources(file: config, nodeID: node)).read()
            try reading.exitIfWrong()
            HostProcess.writeToStandardOutput(json ? document(reading) : table(reading))
        }

        private func table(_ reading: SettingsReading) -> String {
            let rows = reading.table.all.map { setting in
                (
                    setting.key, setting.shownValue(reading.settings).text,
                    reading.origin(of: setting).text(setting, file: config ?? AdminFile.settingsPath)
                )
            }
            let keyWidth = rows.map(\.0.count).max() ?? 0
            // A list of many nodes pushes no other line out of the window.
            let valueWidth = min(32, rows.map(\.1.count).max() ?? 0)
            return rows.map { key, value, place in
                let line = ConfigCommand.padded(key, keyWidth) + "  "
                return line + (origin ? ConfigCommand.padded(value, valueWidth) + "  " + place : value) + "\n"
            }.joined()
        }

        private func document(_ reading: SettingsReading) -> String {
            var writer = JSONWriter()
            writer.object { writer in
                for setting in reading.table.all {
                    writer.key(setting.key)
                    let value = setting.shownValue(reading.settings)
                    guard origin else {
                        value.write(to: &writer)
                        continue
                    }
                    writer.object { writer in
                        writer.key("value")
                        value.write(to: &writer)
                        writer.member(
                            "origin", reading.origin(of: setting).text(setting, file: config ?? AdminFile.settingsPath))
                    }
                }
            }
            return String(decoding: writer.bytes, as: UTF8.self) + "\n"
        }
    }

    private static func padded(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }

    /// `{"errors":[…],"omitted":0}`: those that are listed, and how many more there are.
    private static func document(of reading: SettingsReading) -> String {
        var writer = JSONWriter()
        writer.object { writer in
            writer.array("faults") { writer in
                for failure in reading.errors { failure.write(to: &writer) }
            }
            writer.member("omitted", reading.errorsOmitted)
        }
        return String(decoding: writer.bytes, as: UTF8.self) + "\n"
    }
}
