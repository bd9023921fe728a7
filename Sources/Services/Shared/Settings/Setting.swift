import Reactor

/// One key of the settings: a row of the table. The file, variables, flags, `config show`, the rules of a reload and
/// docs/settings.md are all made from it.
package struct Setting: Sendable {
    /// Dots denote nested objects: `cache.memory` is at `/cache/memory`.
    package let key: String
    package let reload: Reload
    /// The default value, as the manual describes it.
    let fallback: String
    /// Meaning and trade-off.
    let help: String
    /// Describe the expected kind of value and its allowed range.
    let phrase: String
    let bounds: String
    let sources: Sources
    /// Its value is never shown.
    let isSecret: Bool
    /// Whether a settings file must contain this key.
    let isRequired: Bool
    /// Whether the value names a file that only its owner may read.
    let isPrivateFile: Bool
    /// Whether the value names a file that must exist.
    package let isFile: Bool
    /// Parses and stores the text of a variable or flag. Returns the problem if the text is invalid.
    let parse: @Sendable (String, SettingContext, inout NodeSettings) -> SettingProblem?
    /// Reads and stores a value from the file, and records any errors. Returns false if it could not be read.
    let read: @Sendable (JSONValue, SettingContext, JSONErrors, inout NodeSettings) -> Bool
    package let value: @Sendable (NodeSettings) -> SettingValue
    /// Copies this setting's value from one `NodeSettings` to another.
    let copy: @Sendable (NodeSettings, inout NodeSettings) -> Void

    /// When a change to the setting takes effect.
    package enum Reload: String, CaseIterable, Sendable {
        /// In force at once.
        case live
        /// The old value stays until the node is started again.
        case restart
        /// Fixed when the cluster first started: a change is refused.
        case fixed
    }

    /// Where it may be set.
    package enum Sources: Sendable {
        case everywhere
        /// Only in the file, because variables and flags cannot express a list of records.
        case file
        /// Only in a variable, because secrets do not belong in the file.
        case variable
    }

    /// Options that few settings have.
    package struct Traits: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        static let required = Traits(rawValue: 1)
        package static let secret = Traits(rawValue: 2)
        package static let privateFile = Traits(rawValue: 4)
        static let file = Traits(rawValue: 8)
    }

    package init<Value: Sendable>(
        _ key: String, _ path: any WritableKeyPath<NodeSettings, Value> & Sendable, _ form: SettingForm<Value>,
        _ reload: Reload, default fallback: String? = nil, from sources: Sources = .everywhere, is traits: Traits = [],
        _ help: String
    ) {
        self.key = key
        self.reload = reload
        self.fallback = fallback ?? form.show(NodeSettings()[keyPath: path]).text
        self.help = help
        self.sources = sources
        phrase = form.phrase
        bounds = form.bounds
        let isSecret = traits.contains(.secret)
        self.isSecret = isSecret
        isRequired = traits.contains(.required)
        isPrivateFile = traits.contains(.privateFile)
        isFile = !traits.isDisjoint(with: [.file, .privateFile])

        parse = { text, context, settings in
            switch form.parse(text, context) {
            case .success(let value): settings[keyPath: path] = value
            case .failure(let problem): return problem
            }
            return nil
        }
        read = { value, context, errors, settings in
            guard let output = form.read(value, context, errors, isSecret: isSecret) else { return false }
            settings[keyPath: path] = output
            return true
        }
        value = { form.show($0[keyPath: path]) }
        copy = { source, target in target[keyPath: path] = source[keyPath: path] }
    }

    /// The setting's environment variable, such as `TRIBE_CACHE_MEMORY`.
    var variable: String { Self.variable(of: key) }

    static func variable(of key: String) -> String {
        key == SettingsTable.slackKey
            ? "TRIBE_SLACK_WEBHOOK_URL" : "TRIBE_" + key.uppercased().replacing(".", with: "_")
    }

    var pointer: String { "/" + key.replacing(".", with: "/") }

    /// Tells the user how to write a valid value.
    var hint: String { "Write \(phrase)\(bounds.isEmpty ? "" : ", \(bounds)")" }

    /// The value for display. A secret shows only whether it is set.
    package func shownValue(_ settings: NodeSettings) -> SettingValue {
        let value = value(settings)
        guard isSecret, value != .none, value != .list([]) else { return value }
        return .text("(secret)")
    }
}
