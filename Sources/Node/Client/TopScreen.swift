import Host
import Reactor

/// Formats `GET /v1/metrics/figures` for one terminal screen. If space is short, lists are cut before concerns.
struct TopScreen {
    private let header: String
    private let concerns: [Concern]
    private let application: [[String]]
    private let nodes: [[String]]
    private let queues: [[String]]
    private let breakers: [[String]]

    init(_ root: JSONValue) {
        concerns = [Concern](in: root)
        header = Self.header(root, concerns)
        application = Self.application(root)
        nodes = Self.nodes(root)
        queues = Self.queues(root)
        breakers = Self.breakers(root)
    }

    /// At most `lines` lines of at most `columns` characters.
    func text(columns: Int, lines: Int) -> String {
        var text = [header, ""] + concernLines(columns: columns, room: lines - 2)
        text += [""] + Self.table(application)
        for rows in [nodes, queues, breakers] where rows.count > 1 {
            let room = lines - text.count - 1
            guard room >= 2 else { break }
            text += [""] + Self.table(Array(rows.prefix(room)))
        }
        return text.prefix(lines).map { Self.cut($0, to: columns) }.joined(separator: "\n") + "\n"
    }

    /// If space is short, the remedies go first, then the ends of long texts, and then the least severe concerns.
    private func concernLines(columns: Int, room: Int) -> [String] {
        let calm = concerns.areHarmless ? ["Nothing needs attention."] : []
        let texts = concerns.map { concern in
            let (label, colour): (String, Terminal.Colour?) =
                switch concern.severity {
                case .critical: ("!! ", .red)
                case .warning: ("!  ", .yellow)
                case .unknown: ("?  ", nil)
                case .note: ("note: ", nil)
                }
            return concern.textLines(label: label, colour: colour, columns: columns)
        }
        let full = zip(texts, concerns).flatMap { $0 + $1.remedyLines(indent: 3, columns: columns) }
        let short = texts.compactMap(\.first)
        if let fitting = [full, Array(texts.joined()), short].first(where: { calm.count + $0.count <= room }) {
            return calm + fitting
        }
        let shown = max(0, room - calm.count - 1)
        return calm + short.prefix(shown) + ["and \(short.count - shown) more: see tribe status"]
    }

    private static func table(_ rows: [[String]]) -> [String] {
        Terminal.table(rows).split(separator: "\n").map(String.init)
    }

    /// Escape sequences for colours take no space.
    private static func cut(_ line: String, to columns: Int) -> String {
        var result = ""
        var width = 0
        var isEscape = false
        for character in line {
            if character == "\u{1B}" { isEscape = true }
            if isEscape || width < columns { result.append(character) }
            if !isEscape { width += 1 }
            if isEscape, character == "m" { isEscape = false }
        }
        return result
    }

    // MARK: Reading

    private static func rows(_ root: JSONValue, _ name: String, _ row: (JSONValue) -> [String]?) -> [[String]] {
        var rows: [[String]] = []
        guard var elements = root.member(name)?.elements else { return rows }
        while let element = elements.next() {
            if let cells = row(element) { rows.append(cells) }
        }
        return rows
    }

    private static func text(_ name: String, of value: JSONValue?) -> String {
        Terminal.plain(value?.member(name)?.string ?? "-")
    }

    private static func number(_ name: String, of value: JSONValue?) -> Double { value?.member(name)?.double ?? 0 }
    private static func count(_ name: String, of value: JSONValue?) -> String { "\(Int(number(name, of: value)))" }

    private static func header(_ root: JSONValue, _ concerns: [Concern]) -> String {
        let health = root.member("health")
        let status = concerns.qualifying(text("status", of: health))
        let colour: Terminal.Colour = status == "healthy" ? .green : status == "unhealthy" ? .red : .yellow
        let time = text("time", of: root).split(separator: "T").last?.prefix(8) ?? ""
        let verdict = Terminal.coloured("\(status), \(count("score", of: health)) of 100", colour)
        return "\(text("cluster", of: root)) is \(verdict), says \(text("node", of: root)) at \(time) UTC"
    }

    private static func application(_ root: JSONValue) -> [[String]] {
        let metrics = root.member("metrics")
        return [
            ["REQUESTS/MIN", "ERRORS/MIN", "AVERAGE", "95% WITHIN", "USERS", "CACHE HITS"],
            [
                count("requestsPerMinute", of: metrics), count("errorsPerMinute", of: metrics),
                DurationText.measured(milliseconds: number("avgResponseTime", of: metrics)),
                DurationText.measured(milliseconds: number("p95ResponseTime", of: metrics)),
                count("activeUsers", of: metrics), "\(Int((number("cacheHitRate", of: metrics) * 100).rounded()))%",
            ],
        ]
    }

    private static func nodes(_ root: JSONValue) -> [[String]] {
        [["NODE", "STATE", "MEMORY"]]
            + rows(root, "members") { member in
                let answers = member.member("answers")?.boolean ?? false
                let state = answers ? text("state", of: member) : text("state", of: member) + ", no response"
                let limit = number("memoryLimit", of: member)
                let used = number("memoryUsed", of: member)
                let memory = limit == 0 ? "-" : "\(ByteText.rounded(Int(used))) of \(ByteText.rounded(Int(limit)))"
                return [
                    text("id", of: member),
                    Terminal.coloured(state, answers && state == "alive" ? .green : .red), memory,
                ]
            }
    }

    private static func queues(_ root: JSONValue) -> [[String]] {
        var found: [(weight: Double, cells: [String])] = []
        _ = rows(root, "queues") { queue in
            let oldest = number("oldestSeconds", of: queue)
            let cells = [
                text("name", of: queue), count("ready", of: queue), CountText.age(Int64(oldest * 1e3)),
                count("leased", of: queue),
                count("retrying", of: queue), count("dead", of: queue),
            ]
            found.append((oldest * 1e3 + number("ready", of: queue), cells))
            return nil
        }
        let unknown = root.member("queuesComplete")?.boolean == false ? [["(unknown)", "?", "?", "?", "?", "?"]] : []
        // The queues furthest behind come first.
        return [["QUEUE", "READY", "OLDEST", "LEASED", "RETRYING", "DEAD"]] + unknown
            + found.sorted { $0.weight > $1.weight }.map(\.cells)
    }

    private static func breakers(_ root: JSONValue) -> [[String]] {
        [["BREAKER", "STATE", "CALLS", "FAILED", "REFUSED"]]
            + rows(root, "breakers") { breaker in
                let state = text("state", of: breaker)
                guard state != "closed" else { return nil }
                return [
                    text("name", of: breaker), Terminal.coloured(state, state.hasSuffix("open") ? .red : .yellow),
                    count("callsTotal", of: breaker), count("failuresTotal", of: breaker),
                    count("deniedTotal", of: breaker),
                ]
            }
    }
}
