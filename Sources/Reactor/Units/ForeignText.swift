/// Prepares text that a client has sent, such as an error or a label, for readers outside the cluster.
package enum ForeignText {
    /// One line, without colour codes, control characters and secrets.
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
        return withoutSecrets(String(line))
    }

    /// An error as one short line. Secrets go before the final cut, because a password is found by the `@` after it.
    package static func error(_ kind: String, message: String) -> String {
        let whole = [kind, message].filter { !$0.isEmpty }.joined(separator: ": ")
        return String(line(String(whole.unicodeScalars.prefix(errorSearchedMax))).unicodeScalars.prefix(errorMax))
    }

    /// In Unicode scalars: how much of an error is kept, and how much is searched for secrets beforehand.
    private static let errorMax = 200
    package static let errorSearchedMax = 2_500

    /// Replaces with `***` the password of each URL, each bearer token, and each value of one of `secretNames`.
    package static func withoutSecrets(_ text: String) -> String {
        var kept: [UInt8] = []
        var rest = ArraySlice(text.utf8)
        while let byte = rest.popFirst() {
            var secret: Range<Int>?
            if byte == UInt8(ascii: ":"), rest.starts(with: "//".utf8) {
                secret = password(in: rest.dropFirst(2).prefix(authorityMax))
            } else if byte == UInt8(ascii: "="), endsInSecretName(kept[...]) {
                secret = value(atStartOf: rest)
            } else if "=:".utf8.contains(byte), endsInSecretName(withoutClosers(kept[...])) {
                secret = value(after: byte, in: rest)
            } else if byte == UInt8(ascii: " "), kept.suffix(bearer.count).elementsEqual(bearer) {
                secret = value(atStartOf: rest).flatMap { rest[$0].elementsEqual("token".utf8) ? nil : $0 }
            }
            kept.append(byte)
            guard let secret else { continue }
            kept += rest[..<secret.lowerBound]
            kept += "***".utf8
            rest = rest[secret.upperBound...]
        }
        return String(decoding: kept, as: UTF8.self)
    }

    /// These count in any case and at the end of a longer name, as in `api_key`, `accessToken` or `PGPASSWORD`.
    private static let secretNames = ["key", "token", "secret", "password", "pwd"]
    private static let bearer = "Bearer".utf8

    /// Drops the quote and the spaces that may stand between a name and its sign.
    private static func withoutClosers(_ text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        text.dropLast(text.reversed().prefix { " \"'\\".utf8.contains($0) }.count)
    }

    /// After a colon only a quoted value counts, since prose has colons too: "Unexpected token: <".
    private static func value(after sign: UInt8, in text: ArraySlice<UInt8>) -> Range<Int>? {
        let rest = text.drop { "=> ".utf8.contains($0) }
        return sign == UInt8(ascii: "=") || quotes.contains { rest.starts(with: $0) } ? value(atStartOf: rest) : nil
    }

    private static func endsInSecretName(_ text: ArraySlice<UInt8>) -> Bool {
        secretNames.contains { name in text.suffix(name.utf8.count).lazy.map { $0 | 0x20 }.elementsEqual(name.utf8) }
    }

    /// In the text of a JSON string, quotes are escaped.
    private static let quotes = ["\"", "'", "\\\"", "\\'"].map(\.utf8)

    /// A quoted value ends at its closing quote. Any other ends where a query, a connection string or a word does.
    private static func value(atStartOf text: ArraySlice<UInt8>) -> Range<Int>? {
        var value = text.prefix { !isSpace($0) && !"&;\"".utf8.contains($0) }
        if let quote = quotes.first(where: { text.starts(with: $0) }) {
            let rest = text.dropFirst(quote.count)
            let end = rest.indices.first { rest[$0...].starts(with: quote) && mayClose(after: text[..<$0]) }
            value = rest[..<(end ?? rest.endIndex)]
        }
        return value.isEmpty ? nil : value.indices
    }

    /// A quote closes no value if it is escaped, or opens the next secret.
    private static func mayClose(after text: ArraySlice<UInt8>) -> Bool {
        text.last == UInt8(ascii: "=") ? !endsInSecretName(text.dropLast()) : text.last != UInt8(ascii: "\\")
    }

    /// A colour code does not end a secret.
    private static func isSpace(_ byte: UInt8) -> Bool { byte <= UInt8(ascii: " ") && byte != 0x1B }

    /// The bytes after `://` that are searched for a password.
    private static let authorityMax = 2_048

    /// People do not escape their passwords, so one may contain `@` or `/`.
    private static func password(in text: ArraySlice<UInt8>) -> Range<Int>? {
        let url = text.prefix { !isSpace($0) }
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
