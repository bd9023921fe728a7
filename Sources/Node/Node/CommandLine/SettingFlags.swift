import ArgumentParser
import Client
import Reactor
import Settings

/// The flags that set settings, the same for every command that reads them.
struct SettingFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Event loops, one thread each. (default: 1 up to four cores, half the cores above)", valueName: "n"))
    var loops: String?

    @Option(
        help: ArgumentHelp(
            "Memory for the cache, overhead included: 256MiB, 1GB, 25%. (default: 25%)",
            valueName: "size"))
    var memory: String?

    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "Any setting from docs/settings.md: cache.eviction=refuse. May be repeated.", valueName: "key=value"))
    var assignments: [String] = []

    func validate() throws {
        for text in assignments where !text.contains("=") {
            throw ValidationError("--set: '\(text)' is not KEY=VALUE")
        }
    }

    var flags: [SettingsSources.Flag] {
        var flags: [SettingsSources.Flag] = []
        if let loops { flags.append(.init(name: "--loops", key: "loops", text: loops)) }
        if let memory { flags.append(.init(name: "--memory", key: "cache.memory", text: memory)) }
        for text in assignments {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            flags.append(.init(name: "--set \(parts[0])", key: parts[0], text: parts.count == 2 ? parts[1] : ""))
        }
        return flags
    }

    /// Flags over the environment over the file over the defaults.
    func sources(file: String?, nodeID: String?) -> SettingsSources {
        SettingsSources(
            file: file, nodeID: nodeID, variables: HostProcess.environment(prefix: "TRIBE_"), flags: flags)
    }

    static let serverFileHelp = ArgumentHelp(
        "The settings file. (default: /etc/tribe/cluster.json if it exists, else none, as with `tribe dev`)",
        valueName: "file")

    /// Like `sources`, but on a server its own file and node are the defaults.
    func serverSources(file: String?, nodeID: String?) -> SettingsSources {
        guard file == nil, let own = AdminFile.settingsPath else { return sources(file: file, nodeID: nodeID) }
        return sources(file: own, nodeID: nodeID ?? AdminFile.ownNode)
    }
}

extension SettingsReading {
    /// One for each error.
    var errorLines: [String] {
        errors.map(\.description) + (errorsOmitted > 0 ? ["and \(errorsOmitted) more"] : [])
    }

    /// Writes every error to standard error, and ends the command with 2 if there is one.
    func exitIfWrong() throws {
        guard !errors.isEmpty else { return }
        HostProcess.writeToStandardError(errorLines.map { "tribe: \($0)\n" }.joined())
        throw ExitCode(2)
    }
}
