package import Cluster
import Reactor

/// The result of reloading the settings. If anything is invalid, nothing is applied. A pure core.
package struct SettingsChange: Sendable {
    /// Changed settings that take effect now.
    package private(set) var applied: [Setting] = []
    /// Changed settings that keep their old value until the node restarts.
    package private(set) var waiting: [Setting] = []
    /// The reasons for rejecting the whole reload.
    package private(set) var errors: [SettingError]
    /// The settings in force after the reload.
    package private(set) var settings: NodeSettings
    /// The contents of the file in force after the reload.
    package private(set) var contents: String?

    package var isRejected: Bool { !errors.isEmpty }

    /// `current` has the settings in force, and `contents` is the file that they came from. `memoryMax` is the size to
    /// which the cache can grow without a restart. `clusterGeneration` is the generation of the roster in force, which
    /// may have come from another node.
    package init(
        from current: NodeSettings, contents: String?, to reading: SettingsReading, _ sources: SettingsSources,
        memoryMax: Int, clusterGeneration: Int
    ) {
        settings = current
        self.contents = contents
        errors = reading.errors
        guard errors.isEmpty else { return }

        let changed = reading.table.all.filter { $0.value(current) != $0.value(reading.settings) }
        check(changed, reading, current, sources, clusterGeneration)
        guard errors.isEmpty else { return }

        self.contents = reading.contents
        for setting in changed {
            switch setting.reload {
            case .live where Self.waits(setting, current, reading.settings, memoryMax):
                waiting.append(setting)
            case .live:
                applied.append(setting)
                setting.copy(reading.settings, &settings)
            case .restart, .fixed:
                waiting.append(setting)
            }
        }

        let own = (settings.http, settings.resp)
        if own != (reading.settings.http, reading.settings.resp) { waiting.append(reading.table["nodes"]) }
    }

    /// Whether this particular change needs a restart, although the setting is normally live.
    private static func waits(
        _ setting: Setting, _ old: NodeSettings, _ new: NodeSettings, _ memoryMax: Int
    ) -> Bool {
        switch setting.key {
        case "cache.memory": new.memory > memoryMax
        // Authentication on the peer port can be turned on or off only at startup.
        case "secretFile": (old.secretFile == nil) != (new.secretFile == nil)
        default: false
        }
    }

    /// Applies the cluster's ruling on the roster. Another node may have used its generation, or a higher one.
    package mutating func applyRuling(
        _ ruling: RosterKeeper.Outcome?, _ reading: SettingsReading, _ sources: SettingsSources
    ) {
        guard case .refused(let generation) = ruling else { return }
        let message = "generation \(reading.settings.generation) is not higher than every one the cluster has seen"
        errors.append(
            SettingError(
                reading.place(of: reading.table["generation"], sources), message,
                hint: "Write \"generation\": \(generation)"))
    }

    private mutating func check(
        _ changed: [Setting], _ reading: SettingsReading, _ current: NodeSettings, _ sources: SettingsSources,
        _ clusterGeneration: Int
    ) {
        for setting in changed where setting.reload == .fixed {
            let value = setting.value(current).text
            errors.append(
                SettingError(
                    reading.place(of: setting, sources),
                    "\(setting.key) was fixed at \(value) when the node first started",
                    hint: "Write \(value) again"))
        }
        checkOpenness(reading, current, sources)

        let old = current.generation
        let new = reading.settings.generation
        guard sources.file != nil, new <= old else { return }
        let place = reading.place(of: reading.table["generation"], sources)
        if reading.contents != contents, changed.contains(where: { ["cluster", "nodes", "replicas"].contains($0.key) })
        {
            let latest = max(old, clusterGeneration)
            let message = "the roster has changed and generation \(new) has not risen: \(latest) is in force"
            errors.append(SettingError(place, message, hint: "Write \"generation\": \(latest + 1)"))
        } else if new < old {
            let message = "generation \(new) is older than \(old), which is in force"
            errors.append(SettingError(place, message, hint: "Write \"generation\": \(old) or more"))
        }
    }

    /// A node that listens beyond loopback must keep its tokens and secret for as long as it runs. Changes to its
    /// addresses and to `insecure` wait for a restart, so both files stay required until then, whatever the new
    /// addresses allow.
    private mutating func checkOpenness(
        _ reading: SettingsReading, _ current: NodeSettings, _ sources: SettingsSources
    ) {
        let open = [current.http, current.resp].first { (try? SocketAddress(parsing: $0))?.isLoopback != true }
        guard let open = current.openListenAddress ?? open, !current.insecure else { return }
        for (key, file) in [("tokensFile", \NodeSettings.tokensFile), ("secretFile", \NodeSettings.secretFile)]
        where current[keyPath: file] != nil && reading.settings[keyPath: file] == nil {
            errors.append(
                SettingError(
                    reading.place(of: reading.table[key], sources),
                    "\(key) is required until the node is started again: it listens on \(open), which is not loopback",
                    hint: "Keep \(key), restart the node, then remove it"))
        }
    }
}

extension SettingsReading {
    /// Where the setting was given, or where it would go if it was not.
    package func place(of setting: Setting, _ sources: SettingsSources) -> SettingError.Place {
        switch origin(of: setting) {
        case .variable: .variable(setting.variable)
        case .flag(let name): .flag(name)
        case .file(let line, let column):
            .file(sources.file ?? "", pointer: setting.pointer, line: line, column: column)
        case .fallback, .command:
            sources.file.map { .file($0, pointer: setting.pointer, line: 1, column: 1) } ?? .variable(setting.variable)
        }
    }
}
