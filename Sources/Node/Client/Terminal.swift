package import Reactor

/// How output looks to whom it goes.
package enum Terminal {
    /// Whether standard output is read by a person.
    static var isOutput: Bool { HostProcess.isTerminal(descriptor: 1) }

    /// Asks on standard error. Anything but yes means no.
    static func confirm(_ question: String) -> Bool {
        HostProcess.writeToStandardError("\(question) [y/N] ")
        return ["y", "yes"].contains(readLine()?.lowercased())
    }

    /// For a command with `--yes`. Without a terminal there is nobody to ask.
    static func confirmOrAskForYes(_ question: String) -> Bool {
        guard HostProcess.isTerminal(descriptor: 0) else {
            HostProcess.writeToStandardError("tribe: use --yes when there is no terminal to ask on\n")
            return false
        }
        return confirm(question)
    }

    /// Only on a terminal, and not if NO_COLOR is set (no-color.org).
    static var hasColours: Bool {
        isOutput && (HostProcess.environment("NO_COLOR") ?? "").isEmpty && HostProcess.environment("TERM") != "dumb"
    }

    package enum Colour: Int {
        case red = 31
        case green = 32
        case yellow = 33
    }

    package static func coloured(_ text: String, _ colour: Colour) -> String {
        hasColours ? "\u{1B}[\(colour.rawValue)m\(text)\u{1B}[0m" : text
    }

    /// Text that users made, without what a terminal would take for a command.
    package static func plain(_ text: String) -> String {
        String(
            text.map {
                $0.unicodeScalars.allSatisfy { $0.value >= 0x20 && !(0x7F...0x9F).contains($0.value) } ? $0 : "?"
            })
    }

    /// Users' text with its control characters escaped, apart from those in `kept`.
    static func printable(_ text: String, keeping kept: String = "\n\t") -> String {
        text.unicodeScalars.map { scalar in
            let isControl = scalar.properties.generalCategory == .control || scalar.properties.isBidiControl
            return isControl && !kept.unicodeScalars.contains(scalar)
                ? scalar.escaped(asASCII: true) : String(scalar)
        }.joined()
    }

    /// A cell of a table, without control characters.
    static func cut(_ text: String, to width: Int) -> String {
        plain(text.count <= width ? text : text.prefix(width - 1) + "…")
    }

    /// Prints an object on one line.
    package static func print(_ members: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        json.object(members)
        HostProcess.writeToStandardOutput(json.bytes + [UInt8(ascii: "\n")])
    }

    /// Prints what a node has answered, on a line of its own.
    static func print(json answer: [UInt8]) {
        let end = UInt8(ascii: "\n")
        HostProcess.writeToStandardOutput(answer.last == end ? answer : answer + [end])
    }

    package static let columns = 80

    /// `label` and behind it the text, broken between words so that it fits.
    static func wrapped(_ text: String, label: String, columns: Int = Terminal.columns) -> String {
        let indent = String(repeating: " ", count: label.count)
        var lines = [String]()
        var line = label
        for word in text.split(separator: " ") {
            if line.count > label.count, line.count + 1 + word.count > columns {
                lines.append(line)
                line = indent
            }
            line += (line.count > label.count ? " " : "") + word
        }
        return (lines + [line]).joined(separator: "\n")
    }

    /// Rows with their columns in line, two spaces between them. Further lines of a row's last cell are indented to
    /// its column, so that users' text cannot pass for a row.
    package static func table(_ rows: [[String]]) -> String {
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            rows.compactMap { $0.count > column ? width(of: $0[column]) : 0 }.max() ?? 0
        }
        return rows.map { row in
            let lead = zip(row.dropLast(), widths).map { $0 + String(repeating: " ", count: $1 - width(of: $0) + 2) }
            let indent = String(repeating: " ", count: lead.map(width).reduce(0, +))
            let lines = (row.last ?? "").utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            return lead.joined() + lines.map { String(Substring($0)) }.joined(separator: "\n" + indent) + "\n"
        }.joined()
    }

    /// Without the escapes of colours.
    private static func width(of cell: String) -> Int {
        let parts = cell.split(separator: "\u{1B}", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(parts[0].count) { width, part in
            width + part.drop { $0 != "m" }.dropFirst().count
        }
    }
}

/// Sizes for people.
package enum ByteText {
    /// With one decimal: 1.5MiB.
    package static func rounded(_ bytes: Int) -> String {
        let units = ["B", "KiB", "MiB", "GiB", "TiB"]
        var value = Double(bytes)
        var unit = 0
        while value >= 1_024, unit < units.count - 1 {
            value /= 1_024
            unit += 1
        }
        guard unit > 0 else { return "\(bytes)B" }
        let tenths = Int((value * 10).rounded())
        return "\(tenths / 10).\(tenths % 10)\(units[unit])"
    }
}
