import Reactor

/// An expression as people copy it from other schedulers, rewritten into the one form that job files store.
/// The scheduler reads no other.
package struct CronSpelling: Sendable {
    package struct Failure: Error, CustomStringConvertible { package let description: String }

    package let text: String
    package let zone: String
    package let cron: Cron

    /// `zone` is the time zone that was given separately from the expression.
    package init(_ typed: String, zone: String?) throws(Failure) {
        let original = typed.split(whereSeparator: \.isWhitespace).map(String.init)
        var words = Self.unquoted(original)
        var zones = zone.map { [$0] } ?? []
        if Self.namesZone(typed) {
            zones.append(String(words.removeFirst().drop { $0 != "=" }.dropFirst()))
        }
        zones = zones.map { $0.uppercased() == ZoneRules.utcName ? ZoneRules.utcName : $0 }
        guard zones.first == zones.last else {
            throw Failure(description: "at its start: it names another time zone than the schedule. Give only one")
        }
        self.zone = zones.first ?? ZoneRules.utcName

        words = Self.rewritten(words)
        // A changed text would make a stored schedule start anew.
        text = words == original || typed.utf8.count > Cron.lengthMax ? typed : words.joined(separator: " ")
        do throws(Cron.Failure) {
            cron = try Cron(text)
        } catch {
            throw Failure(description: text == typed ? "\(error)" : "in '\(text)' \(error)")
        }
    }

    /// Whether the expression begins with its time zone.
    package static func namesZone(_ typed: String) -> Bool {
        let first = unquoted(typed.split(whereSeparator: \.isWhitespace).map(String.init)).first ?? ""
        return first.hasPrefix("CRON_TZ=") || first.hasPrefix("TZ=")
    }

    private static func unquoted(_ words: [String]) -> [String] {
        let text = words.joined(separator: " ")
        guard let quote = text.first, "\"'".contains(quote), text.last == quote else { return words }
        return text.dropFirst().dropLast().split(separator: " ").map(String.init)
    }

    private static func rewritten(_ words: [String]) -> [String] {
        guard words.first?.lowercased() == "@every" else {
            return words.enumerated().map { ($0 == 0 && $1 == "*/60") || ($0 == 1 && $1 == "*/24") ? "0" : $1 }
        }
        let sum = words.dropFirst().joined()
        // `1h30` could mean minutes or seconds.
        guard (try? DurationText.parse(sum.utf8.span)) == nil, sum.last?.isLetter == true,
            let time = DurationText.milliseconds(ofSum: sum)
        else { return words }
        return ["@every", time.isMultiple(of: 1_000) ? "\(time / 1_000)s" : "\(time)ms"]
    }
}
