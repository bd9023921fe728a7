import Reactor

/// The result of comparing an imported database with its source.
struct ImportReport {
    let source: String
    let target: String
    var equalCounts: [KeyWalk.Kind: Int] = [:]
    var targetKeyCount = 0
    private(set) var differentCount = 0
    /// The first `namedMax` keys that differ, quoted as redis-cli does.
    private var differences: [(key: String, reason: String)] = []
    /// The keys that only the target has. Nil if it could not be searched.
    private(set) var extraCount: Int?
    private var extraNames: [String] = []
    private var deletedCount = 0
    /// Parts of the source that lie outside the keys of its database.
    private var notes: [String] = []

    static let namedMax = 1_000
    private static let extrasPrintedMax = 50
    private static let nameBytesMax = 256

    init(source: String, target: String) {
        self.source = source
        self.target = target
    }

    private var equalCount: Int { equalCounts.values.reduce(0, +) }

    mutating func addDifference(_ key: [UInt8], _ reason: String) {
        differentCount += 1
        guard differences.count < Self.namedMax else { return }
        differences.append((Self.name(key), Terminal.plain(reason)))
    }

    static func name(_ key: [UInt8]) -> String {
        RedisReply.quoted(Array(key.prefix(nameBytesMax))) + (key.count > nameBytesMax ? "…" : "")
    }

    mutating func note(_ keys: ExtraKeys) {
        extraCount = keys.count
        extraNames = keys.names(max: Self.namedMax)
        deletedCount = keys.deletedCount
    }

    mutating func noteUnsearchedTarget(_ reason: String) {
        notes.append("The target may have keys that the source lacks: \(reason)")
    }

    mutating func noteHiddenKeys(seen: Int, of total: Int) {
        notes.append(
            "The source's token sees only \(seen) of its \(total) keys. Use one for all keys to copy the rest.")
    }

    /// `information`: the fields of the source's INFO.
    mutating func noteOmissions(source information: [String: String], database: Int) {
        if information.isEmpty {
            notes.append("The source refuses INFO, so it could not be checked for other nodes and databases.")
        }
        let others = information.keys.filter { $0.hasPrefix("db") }.compactMap { Int($0.dropFirst(2)) }
            .filter { $0 != database }.sorted().map(String.init)
        if !others.isEmpty {
            notes.append("Other databases of the source have keys too: \(others.joined(separator: ", ")).")
        }
        if information["cluster_enabled"] == "1", information["tribe_version"] == nil {
            notes.append("The source is one node of a Redis Cluster: import each of its primaries.")
        }
        if information["number_of_functions", default: "0"] != "0" {
            notes.append("The source has functions, which Tribe cannot run.")
        }
    }

    func print(asJSON: Bool) {
        guard !asJSON else { return printJSON() }
        let kinds = KeyWalk.Kind.allCases.compactMap { kind in equalCounts[kind].map { "\($0) \(kind.rawValue)" } }
        var text = "Copied \(source) to \(target) and compared them.\n"
        text += Terminal.table([
            ["equal", "\(equalCount)" + (kinds.isEmpty ? "" : " (\(kinds.joined(separator: ", ")))")],
            ["missing or different", "\(differentCount)"],
            ["only in the target", extraCount.map(String.init) ?? "unknown"],
            ["keys in the target", "\(targetKeyCount)"],
        ])
        text += differences.map { "  \($0.key): \($0.reason)\n" }.joined()
        if differentCount > differences.count { text += "  and \(differentCount - differences.count) more\n" }
        text += extraNames.prefix(Self.extrasPrintedMax).map { "  \($0): only in the target\n" }.joined()
        if let count = extraCount, count > Self.extrasPrintedMax {
            text += "  and \(count - Self.extrasPrintedMax) more\n"
        }
        if deletedCount > 0 { text += "Keys deleted because only the target had them: \(deletedCount).\n" }
        HostProcess.writeToStandardOutput(text + notes.map { $0 + "\n" }.joined())
    }

    private func printJSON() {
        Terminal.print { json in
            json.member("source", source)
            json.member("target", target)
            json.member("equal", equalCount)
            json.member("different", differentCount)
            json.member("keysInTarget", targetKeyCount)
            json.array("differences") { json in
                for difference in differences {
                    json.object { json in
                        json.member("key", difference.key)
                        json.member("reason", difference.reason)
                    }
                }
            }
            if let extraCount { json.member("extra", extraCount) }
            json.array("extraKeys") { json in for name in extraNames { json.string(name) } }
            json.member("deleted", deletedCount)
            json.array("notes") { json in for note in notes { json.string(note) } }
        }
    }
}
