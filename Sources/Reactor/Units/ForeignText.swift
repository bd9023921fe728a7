/// Prepares text that a client has sent, such as an error or a label, for readers outside the cluster.
package enum ForeignText {
    /// One line, without colour codes, control characters and the passwords of URLs.
    package static func line(_ text: String) -> String {
        var line = String.UnicodeScalarView()
        var rest = text.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            if scalar == "\u{1B}", rest.first == "[" {
                // A control sequence has parameters, and then one final character (ECMA-48 §5.4).
                rest = rest.dropFirst().drop { (" "..."?").contains($0) }.dropFirst()
            } else if scalar == "\t" || Character(scalar).isNewline {
                if line.last != " " { line.append(" ") }
            } else if scalar.properties.generalCategory != .control, !scalar.properties.isBidiControl {
                line.append(scalar)
            }
        }
        return withoutPasswords(String(line))
    }

    /// An error as one short line. Passwords go before the final cut, because one is recognised by the `@` after it.
    package static func error(_ kind: String, message: String) -> String {
        let whole = [kind, message].filter { !$0.isEmpty }.joined(separator: ": ")
        return String(line(String(whole.unicodeScalars.prefix(errorSearchedMax))).unicodeScalars.prefix(errorMax))
    }

    /// In Unicode scalars: how much of an error is kept, and how much is searched for passwords beforehand.
    private static let errorMax = 200
    private static let errorSearchedMax = 2_500

    /// Replaces the password of each URL with `***`.
    package static func withoutPasswords(_ text: String) -> String {
        var kept: [UInt8] = []
        var rest = ArraySlice(text.utf8)
        while let byte = rest.popFirst() {
            kept.append(byte)
            guard byte == UInt8(ascii: ":"), rest.starts(with: "//".utf8) else { continue }
            guard let password = password(in: rest.dropFirst(2).prefix(authorityMax)) else { continue }
            kept += rest[..<password.lowerBound]
            kept += "***".utf8
            rest = rest[password.upperBound...]
        }
        return String(decoding: kept, as: UTF8.self)
    }

    /// The bytes after `://` that are searched for a password.
    private static let authorityMax = 2_048

    /// People do not escape their passwords, so one may contain `@` or `/`.
    private static func password(in text: ArraySlice<UInt8>) -> Range<Int>? {
        let url = text.prefix { $0 > UInt8(ascii: " ") }
        let authority = url.prefix { !"/?#".utf8.contains($0) }
        guard url.first != UInt8(ascii: "["), let colon = authority.firstIndex(of: UInt8(ascii: ":")) else {
            return nil
        }
        let afterColon = authority[(colon + 1)...]
        if let end = afterColon.lastIndex(of: UInt8(ascii: "@")) { return colon + 1..<end }
        let isPort = !afterColon.isEmpty && afterColon.allSatisfy("0123456789".utf8.contains)
        return isPort ? nil : url[colon...].firstIndex(of: UInt8(ascii: "@")).map { colon + 1..<$0 }
    }
}
