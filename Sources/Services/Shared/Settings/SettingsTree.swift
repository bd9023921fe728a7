import Reactor

/// The table's keys, nested like the objects in the file.
struct SettingsTree: Sendable {
    /// The last part of the key. Empty for the root.
    let name: String
    /// The start of the keys below, such as `cache.`.
    let below: String
    /// Nil if this object only groups other settings.
    let setting: Setting?
    let branches: [SettingsTree]

    init(_ table: SettingsTable) { self.init(name: "", prefix: "", keys: table.all) }

    /// `keys`: those at or below `prefix`.
    private init(name: String, prefix: String, keys: [Setting]) {
        self.name = name
        setting = keys.first { $0.key == prefix }
        let below = prefix.isEmpty ? "" : prefix + "."
        self.below = below
        var names: [String] = []
        for key in keys where key.key.hasPrefix(below) && key.key != prefix {
            let part = String(key.key.dropFirst(below.count).prefix { $0 != "." })
            if !names.contains(part) { names.append(part) }
        }
        branches = names.map { name in
            let path = below + name
            return SettingsTree(
                name: name, prefix: path, keys: keys.filter { $0.key == path || $0.key.hasPrefix(path + ".") })
        }
    }
}

/// Reads a settings file by the table.
struct SettingsFileReading {
    let table: SettingsTable
    let context: SettingContext
    let errors: JSONErrors
    private(set) var settings: NodeSettings
    /// The keys that the file sets, and where.
    private(set) var places: [String: (line: Int, column: Int)] = [:]

    init(_ table: SettingsTable, into settings: NodeSettings, context: SettingContext, errors: JSONErrors) {
        self.table = table
        self.settings = settings
        self.context = context
        self.errors = errors
    }

    mutating func read(_ root: JSONValue) { read(root, SettingsTree(table), "the settings") }

    private mutating func read(_ value: JSONValue, _ tree: SettingsTree, _ phrase: String) {
        guard var members = value.members else {
            let names = tree.branches.map { "\"\($0.name)\"" }.joined(separator: ", ")
            errors.add(
                .wrongType, at: value, hint: "Write an object of \(names)",
                "expected \(phrase) as an object, got \(value.kind.phrase)")
            return
        }

        var seen: Set<String> = []
        while let member = members.next() {
            guard let name = member.name.string, let branch = tree.branches.first(where: { $0.name == name }) else {
                if !Self.isIgnored(member.value, at: tree.below, member.name) { reportUnknown(member.name, in: tree) }
                continue
            }
            guard seen.insert(name).inserted else {
                errors.add(
                    .duplicateMember, at: member.name, hint: "Merge the two into one",
                    "the object has an earlier field \"\(name)\"")
                continue
            }
            if let setting = branch.setting, branch.branches.isEmpty || member.value.kind != .object {
                readSetting(setting, member.value)
            } else {
                read(member.value, branch, "\"\(name)\"")
            }
        }
    }

    private mutating func readSetting(_ setting: Setting, _ value: JSONValue) {
        guard setting.sources != .variable else {
            let hint = "Set the variable \(setting.variable), or name a file of mode 0600"
            return errors.add(.invalidValue, at: value, hint: hint, "secrets do not belong in the settings file")
        }
        places[setting.key] = value.position
        _ = setting.read(value, context, errors, &settings)
    }

    /// Whether the member is a key of `SettingsTable.ignored`, or an object that has only those.
    private static func isIgnored(_ value: JSONValue, at prefix: String, _ name: JSONValue) -> Bool {
        let key = prefix + (name.string ?? "")
        guard var members = value.members else { return SettingsTable.ignored.contains(key) }
        guard SettingsTable.ignored.contains(where: { $0.hasPrefix(key + ".") }) else { return false }
        while let member = members.next() {
            guard isIgnored(member.value, at: key + ".", member.name) else { return false }
        }
        return true
    }

    private func reportUnknown(_ name: JSONValue, in tree: SettingsTree) {
        errors.add(
            .unknownMember, at: name, hint: hint(for: name.string ?? "", in: tree), "unknown key \(name.excerpt)")
    }

    /// Unknown keys longer than this get no spelling suggestion.
    private static let hintedMax = 64

    private func hint(for name: String, in tree: SettingsTree) -> String {
        let names = tree.branches.map(\.name)
        if name.utf8.count <= Self.hintedMax {
            if let near = EditDistance.nearest(to: name, among: names) { return "Did you mean \"\(near)\"?" }
            let leaves = table.all.map { String($0.key.split(separator: ".").last ?? "") }
            let keys = table.all.map(\.key)
            if let near = EditDistance.nearest(to: name, among: leaves + keys),
                let index = (leaves + keys).firstIndex(of: near)
            {
                return "Did you mean \(table.all[index % keys.count].pointer)?"
            }
        }
        return "Known here: " + names.joined(separator: ", ")
    }
}

extension JSONValue {
    /// Returns text that is equal for documents that differ only in whitespace and member order. `name` is a top-level
    /// member to ignore.
    func canonicalText(leavingOut name: String? = nil) -> String {
        if var elements = elements {
            var parts: [String] = []
            while let element = elements.next() { parts.append(element.canonicalText()) }
            return "[" + parts.joined(separator: ",") + "]"
        }
        guard var members = members else { return sourceText }
        var parts: [String] = []
        while let member = members.next() {
            if let name, member.name.equals(name) { continue }
            parts.append(member.name.sourceText + ":" + member.value.canonicalText())
        }
        return "{" + parts.sorted().joined(separator: ",") + "}"
    }
}
