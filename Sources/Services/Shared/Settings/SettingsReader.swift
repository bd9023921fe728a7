import Cluster
package import Reactor

/// The sources of a node's settings. Flags override variables, which override the file, which overrides the defaults.
package struct SettingsSources: Sendable {
    /// The file's path as it was given, or nil if there is no file (`tribe dev`).
    package var file: String?
    /// This node's id in the file. Nil if no particular node is meant, as when the file is only checked.
    package var nodeID: String?
    /// The environment variables that begin with `TRIBE_`.
    package var variables: [(name: String, value: String)] = []
    package var flags: [Flag] = []
    /// Addresses of a node without a file.
    package var http: String?
    package var resp: String?

    package init(
        file: String? = nil, nodeID: String? = nil, variables: [(name: String, value: String)] = [], flags: [Flag] = [],
        http: String? = nil, resp: String? = nil
    ) {
        self.file = file
        self.nodeID = nodeID
        self.variables = variables
        self.flags = flags
        self.http = http
        self.resp = resp
    }

    package struct Flag: Sendable {
        /// As the user wrote it: `--memory`.
        package let name: String
        package let key: String
        package let text: String

        package init(name: String, key: String, text: String) {
            self.name = name
            self.key = key
            self.text = text
        }
    }
}

/// Where a value comes from.
package enum SettingOrigin: Equatable, Sendable {
    case fallback
    case file(line: Int, column: Int)
    case variable
    case flag(String)
    /// CONFIG SET.
    case command

    package func text(_ setting: Setting, file: String?) -> String {
        switch self {
        case .fallback: "default"
        case .file(let line, _): "\(file ?? "file"):\(line)"
        case .variable: setting.variable
        case .flag(let name): name
        case .command: "CONFIG SET"
        }
    }
}

/// The result of reading the settings: the values, the origin of each, and all errors.
package struct SettingsReading: Sendable {
    package let table: SettingsTable
    package var settings: NodeSettings
    /// By key. A setting that is not listed has its default.
    package var origins: [String: SettingOrigin] = [:]
    package var errors: [SettingError] = []
    /// The number of errors in the file that `errors` leaves out.
    package var errorsOmitted = 0
    /// The file's contents, ignoring its generation and formatting. Nil if the file is missing or unreadable.
    package var contents: String?
    /// The settings file and the files that it names, each stamped before it is read.
    package var stamps: [FileStamp] = []

    package func origin(of setting: Setting) -> SettingOrigin { origins[setting.key] ?? .fallback }
}

/// Reads and checks settings. Opens the settings file, and looks at the modes of the files that it names; nothing else.
package struct SettingsReader: Sendable {
    package let table: SettingsTable
    package let sources: SettingsSources

    package init(table: SettingsTable, sources: SettingsSources) {
        self.table = table
        self.sources = sources
    }

    /// The size limit of the settings file.
    static let fileBytesMax = 4 << 20
    /// Variables that have our prefix but are not settings.
    private static let foreignVariables =
        ["TRIBE_URL", "TRIBE_TOKEN", InvariantSchedule.variable] + SettingsTable.ignored.map(Setting.variable)

    package func read() -> SettingsReading {
        var stamps = sources.file.map { [FileStamp(of: $0)] } ?? []
        var reading = readValues()
        for setting in table.all where setting.isFile {
            if case .text(let path) = setting.value(reading.settings) { stamps.append(FileStamp(of: path)) }
        }
        reading.stamps = stamps
        return reading
    }

    private func readValues() -> SettingsReading {
        var settings = NodeSettings()
        settings.isDevelopment = sources.file == nil
        settings.nodeID = sources.nodeID ?? settings.nodeID
        guard let file = sources.file else { return read(without: settings) }
        settings.dataDir = "{id}"

        do {
            let bytes = Array(try HostFile.text(of: file, bytesMax: Self.fileBytesMax).utf8)
            let document = try JSONDocument(
                bytes, limits: JSONLimits(bytesMax: Self.fileBytesMax, repeatedNames: .leftToFields))
            return read(document.root, of: file, over: settings)
        } catch let failure as JSONError {
            let place = SettingError.Place.file(
                file, pointer: failure.pointer, line: failure.line, column: failure.column)
            return SettingsReading(
                table: table, settings: settings,
                errors: [SettingError(place, failure.message, hint: failure.syntaxHint)])
        } catch {
            let place = SettingError.Place.file(file, pointer: "", line: 1, column: 1)
            let hint = "Name a settings file that this user may read, of at most \(ByteSize.render(Self.fileBytesMax))"
            return SettingsReading(
                table: table, settings: settings, errors: [SettingError(place, "\(error)", hint: hint)])
        }
    }

    private func read(without settings: NodeSettings) -> SettingsReading {
        var reading = SettingsReading(table: table, settings: settings)
        reading.settings.http = sources.http ?? settings.http
        reading.settings.resp = sources.resp ?? settings.resp
        apply(to: &reading)
        var rules = SettingsRules(reading, sources, errors: nil)
        rules.check(nil)
        reading.errors = rules.found
        return reading
    }

    private func read(_ root: JSONValue, of file: String, over settings: NodeSettings) -> SettingsReading {
        let errors = JSONErrors()
        let folder = HostFile.folder(of: file)
        var settings = settings
        settings.dataDir = "\(folder)/data/\(sources.nodeID ?? "{id}")"
        var reader = SettingsFileReading(
            table, into: settings, context: SettingContext(folder: folder, nodeID: sources.nodeID), errors: errors)
        reader.read(root)

        var reading = SettingsReading(
            table: table, settings: reader.settings,
            origins: reader.places.mapValues { .file(line: $0.line, column: $0.column) },
            contents: root.canonicalText(leavingOut: "generation"))
        apply(to: &reading)

        var rules = SettingsRules(reading, sources, errors: errors)
        rules.check(root)
        reading.settings = rules.settings

        let inFile = errors.report(in: root).map { failure in
            let place = SettingError.Place.file(
                file, pointer: failure.pointer, line: failure.line, column: failure.column)
            return SettingError(place, failure.message, hint: failure.hint ?? hint(for: failure.pointer))
        }
        reading.errors = inFile + rules.found
        reading.errorsOmitted = errors.omitted
        return reading
    }

    /// The hint for the setting at a JSON pointer, or for the closest enclosing setting.
    private func hint(for pointer: String) -> String {
        let parts = pointer.split(separator: "/").map(String.init)
        if parts.count >= 3, parts[0] == "nodes" {
            return RosterNode.hints[parts[2]] ?? "A node has id, host, peer, http, resp, zone and weight"
        }
        let inner = table.all.filter { pointer == $0.pointer || pointer.hasPrefix($0.pointer + "/") }
        return inner.max { $0.key.utf8.count < $1.key.utf8.count }?.hint ?? ""
    }

    // MARK: Variables and flags

    private func apply(to reading: inout SettingsReading) {
        let context = SettingContext(folder: HostFile.workingFolder, nodeID: sources.nodeID)
        let services = ServiceVariables(among: sources.variables.map(\.name))
        for variable in sources.variables where !services.contains(variable.name) {
            apply(variable, context, to: &reading)
        }
        for flag in sources.flags where !SettingsTable.ignored.contains(flag.key) { apply(flag, context, to: &reading) }
    }

    private func apply(
        _ variable: (name: String, value: String), _ context: SettingContext, to reading: inout SettingsReading
    ) {
        let place = SettingError.Place.variable(variable.name)
        guard let setting = table.all.first(where: { $0.variable == variable.name }) else {
            reading.errors += findError(ofUnknown: variable.name).map { [$0] } ?? []
            return
        }
        guard setting.sources != .file else {
            return reading.errors.append(
                SettingError(place, "this can only be set in the settings file", hint: setting.hint))
        }

        if let problem = setting.parse(variable.value, context, &reading.settings) {
            let got = setting.isSecret ? "" : ", got \"\(variable.value.prefix(48))\""
            return reading.errors.append(SettingError(place, problem.message + got, hint: setting.hint))
        }
        reading.origins[setting.key] = .variable
    }

    /// An unknown variable is an error only if it looks like a misspelled setting. Others are ignored, because a
    /// cluster manager may derive one such as `TRIBE_PORT` from a service's name.
    private func findError(ofUnknown name: String) -> SettingError? {
        guard !Self.foreignVariables.contains(name) else { return nil }
        let names = table.all.filter { $0.sources != .file }.map(\.variable)
        let families = Set(table.all.filter { $0.key.contains(".") }.map { family(of: $0.variable) })
        let prefix = "TRIBE_"
        let near = EditDistance.nearest(
            to: String(name.dropFirst(prefix.count)), among: names.map { String($0.dropFirst(prefix.count)) })
        guard near != nil || families.contains(where: name.hasPrefix) else { return nil }
        let siblings = names.filter { $0.hasPrefix(family(of: name)) }
        let hint = near.map { "Did you mean \(prefix)\($0)?" } ?? "Known: " + siblings.joined(separator: ", ")
        return SettingError(.variable(name), "no setting has this name", hint: hint)
    }

    /// Returns a variable's prefix, such as `TRIBE_CACHE_` for `TRIBE_CACHE_MEMORY`.
    private func family(of variable: String) -> String {
        let end = variable.dropFirst("TRIBE_".count).firstIndex(of: "_")
        return end.map { String(variable[...$0]) } ?? variable
    }

    private func apply(_ flag: SettingsSources.Flag, _ context: SettingContext, to reading: inout SettingsReading) {
        let place = SettingError.Place.flag(flag.name)
        guard let setting = table.named(flag.key) else {
            let near = EditDistance.nearest(to: flag.key, among: table.all.map(\.key))
            let hint = near.map { "Did you mean \($0)?" } ?? "docs/settings.md lists them"
            return reading.errors.append(SettingError(place, "no setting is called \"\(flag.key)\"", hint: hint))
        }
        guard !setting.isSecret else {
            let hint = "Others on this machine can read arguments. Set \(setting.variable), or use the file"
            return reading.errors.append(SettingError(place, "\(setting.key) is a secret", hint: hint))
        }
        guard setting.sources != .file else {
            return reading.errors.append(
                SettingError(place, "this can only be set in the settings file", hint: setting.hint))
        }

        if let problem = setting.parse(flag.text, context, &reading.settings) {
            let message = "\(problem.message), got \"\(flag.text.prefix(48))\""
            return reading.errors.append(SettingError(place, message, hint: setting.hint))
        }
        reading.origins[setting.key] = .flag(flag.name)
    }
}
