import Reactor

/// Formats `GET /v1/metrics/figures` for one terminal screen. If space is short, lists are cut before issues.
struct TopScreen {
    private let header: String
    private let issues: [String]
    private let application: [[String]]
    private let nodes: [[String]]
    private let queues: [[String]]
    private let breakers: [[String]]

    init(_ root: JSONValue) {
        header = Self.header(root)
        issues = Self.issues(root)
        application = Self.application(root)
        nodes = Self.nodes(root)
        queues = Self.queues(root)
        breakers = Self.breakers(root)
    }

    /// At most `lines` lines of at most `columns` characters.
    func text(columns: Int, lines: Int) -> String {
        var text = [header, ""] + (issues.isEmpty ? ["Nothing needs attention."] : issues)
        text += [""] + Self.table(application)
        for rows in [nodes, queues, breakers] where rows.count > 1 {
            let room = lines - text.count - 1
            guard room >= 2 else { break }
            text += [""] + Self.table(Array(rows.prefix(room)))
        }
        return text.prefix(lines).map { Self.cut($0, to: columns) }.joined(separator: "\n") + "\n"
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

    private static func header(_ root: JSONValue) -> String {
        let health = root.member("health")
        let status = text("status", of: health)
        let colour: Terminal.Colour = status == "healthy" ? .green : status == "degraded" ? .yellow : .red
        let time = text("time", of: root).split(separator: "T").last?.prefix(8) ?? ""
        let verdict = Terminal.coloured("\(status), \(count("score", of: health)) of 100", colour)
        return "\(text("cluster", of: root)) is \(verdict), says \(text("node", of: root)) at \(time) UTC"
    }

    private static func issues(_ root: JSONValue) -> [String] {
        guard let health = root.member("health") else { return [] }
        return rows(health, "issues") { issue in
            let isFailing = issue.member("state")?.string == "failing" || issue.member("severity")?.string == "critical"
            return [
                Terminal.coloured((isFailing ? "!! " : "!  ") + text("text", of: issue), isFailing ? .red : .yellow)
            ]
        }.map { $0[0] }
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
                let state = answers ? text("state", of: member) : text("state", of: member) + ", no answer"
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
