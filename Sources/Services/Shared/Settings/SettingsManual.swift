/// The manual of the settings, made from their table: docs/settings.md.
struct SettingsManual {
    let settings: [Setting]

    var text: String {
        var lines = Self.head.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        lines += ["", "|key|default|values|change|meaning|", "|-|-|-|-|-|"]
        lines += settings.map(row)
        return lines.joined(separator: "\n") + "\n"
    }

    private static let head = """
        # Settings

        <!-- Generated from the settings table: TRIBE_WRITE_MANUAL=1 swift test --filter SettingsManual -->

        Settings live in one JSON file that is the same on every node, [cluster.json](../cluster.json). Dots stand for
        nested objects: `cache.memory` is `{"cache": {"memory": …}}`. Most settings also have an environment variable,
        `TRIBE_CACHE_MEMORY`, and can be given as a flag, `--set cache.memory=1GiB`. Flags override variables, which
        override the file; `tribe config show --origin` shows where each value comes from. `tribe config check FILE`
        reports every unknown or invalid setting at once.

        Sizes are written `64KiB`, `256MB` or as plain bytes, durations `500ms`, `30s`, `5m`, `24h` or `7d`. Relative
        paths start at the folder of the settings file, or at the working directory if they come from a variable or
        flag; `{id}` stands for the node's id. Files with secrets must be
        [readable by the node's user alone](service.md#files).

        A new value takes effect when the file is reread, unless **change** says *restart*. *Fixed* settings keep the
        value of the node's first start. A setting with an empty **default** has none.
        """

    private func row(of setting: Setting) -> String {
        let fallback = setting.fallback == "none" ? "" : setting.fallback
        var name = "`\(setting.key)`"
        switch setting.sources {
        case .everywhere: break
        case .file: name += " (file only)"
        case .variable: name = "`\(setting.variable)` (variable only)"
        }
        // Bounds such as "1ms to 30d" show the kind of value by themselves.
        let isEvident = ["whole number", "duration"].contains(setting.shortPhrase) && !setting.bounds.isEmpty
        let values = [isEvident ? "" : setting.shortPhrase, setting.bounds].filter { !$0.isEmpty }
        let cells = [name, fallback, values.joined(separator: ", "), setting.reload.word, setting.help]
        return "|" + cells.map { $0.replacing("|", with: "\\|") }.joined(separator: "|") + "|"
    }
}

extension Setting.Reload {
    fileprivate var word: String {
        switch self {
        case .live: ""
        case .restart: "restart"
        case .fixed: "fixed"
        }
    }
}

extension Setting {
    /// The kind of value without its examples, which the head of the page gives once: "duration" for
    /// `a duration such as "500ms"`.
    fileprivate var shortPhrase: String {
        var text = phrase.prefix { $0 != ";" }
        for word in ["a ", "an "] where text.hasPrefix(word) { text = text.dropFirst(word.count) }
        guard let examples = text.firstRange(of: " such as ") else { return String(text) }
        return String(text[..<examples.lowerBound])
    }
}
