import Reactor
import Web

extension AlertRule {
    static let idPhrase = "1 to 64 of the characters a to z, 0 to 9 and \"-\""

    static func isID(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"):
                    true
                default: false
                }
            }
    }

    /// Reads what `write` wrote, or a client. What a client leaves out is as in `former`.
    static func read(_ fields: inout JSONFields, id: String, changing former: AlertRule?) -> AlertRule? {
        let summary = fields.optional("summary", .alertText) ?? former?.summary ?? id
        let severity = fields.optional("severity", .word) ?? former?.severity ?? .warning
        let series = former == nil ? fields.required("series", seriesShape) : fields.optional("series", seriesShape)
        let labels = fields.optional("labels", .alertLabels) ?? former?.labels ?? []
        let over =
            if let value = fields.value("over") {
                value.isNull
                    ? nil : JSONShape.duration(in: .minutes(1)...CounterIncreases.timeMax).read(value, fields.errors)
            } else {
                former?.over
            }
        let comparison = fields.optional("comparison", .word) ?? former?.comparison ?? .above
        let number = JSONShape<Double>.number(in: -1e15...1e15)
        let threshold = former == nil ? fields.required("threshold", number) : fields.optional("threshold", number)
        let hold = fields.optional("for", .alertTime) ?? former?.hold ?? .zero
        let endLevel = fields.optional("endsAt", number)
        let missing = fields.optional("missing", .word) ?? former?.missing ?? .ends
        let isEnabled = fields.optional("enabled", .boolean) ?? former?.isEnabled ?? true
        guard let series = series ?? former?.series, let limit = threshold ?? former?.threshold else { return nil }
        // Beside another threshold the old level means nothing.
        let isSameLimit = threshold == nil && comparison == former?.comparison
        let rule = AlertRule(
            id, summary, severity: severity, series: series, labels: labels, over: over, comparison: comparison,
            threshold: limit, for: hold,
            endLevel: endLevel ?? (isSameLimit ? former?.endLevel : nil), missing: missing, isEnabled: isEnabled)
        if rule.begins(at: rule.endLevel) {
            fields.addError("endsAt", "the alert would end at a value \(comparison) the threshold, where it begins")
        }
        return rule
    }

    private static let seriesShape = JSONShape<String>.text("the name of a metric") { text in
        let isName = text.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), UInt8(ascii: ":"):
                true
            default: false
            }
        }
        return isName && (1...128).contains(text.utf8.count) ? text : nil
    }

    /// The members of the rule, for an object that is open.
    func writeMembers(to json: inout JSONWriter) {
        json.member("summary", summary)
        json.member("severity", severity.rawValue)
        json.member("series", series)
        json.object("labels") { AlertLabel.write(labels, to: &$0) }
        if let over { json.member("over", over.text) }
        json.member("comparison", comparison.rawValue)
        json.member("threshold", threshold)
        json.member("for", hold.text)
        json.member("endsAt", endLevel)
        json.member("missing", missing.rawValue)
        json.member("enabled", isEnabled)
    }
}

extension AlertLabel {
    static let countMax = 16

    static func write(_ labels: [AlertLabel], to json: inout JSONWriter) {
        for label in labels { json.member(label.name, label.value) }
    }
}

extension JSONWriter {
    mutating func member(_ name: String, _ value: Double) {
        key(name)
        double(value)
    }
}

extension JSONShape where Output == String {
    /// Words of an operator for people.
    static var alertText: JSONShape {
        .text("a text of 1 to 500 bytes") { (1...500).contains($0.utf8.count) ? $0 : nil }
    }
}

extension JSONShape where Output == Interval {
    /// How long something must be wrong.
    static var alertTime: JSONShape { .duration(in: .zero ... .days(7)) }
}

extension JSONShape where Output == [AlertLabel] {
    /// `{"queue": "mail"}`
    static var alertLabels: JSONShape {
        JSONShape { value, errors in
            guard var members = value.members else {
                errors.add(.wrongType, at: value, "expected an object of labels, got \(value.kind.phrase)")
                return nil
            }
            var labels: [AlertLabel] = []
            while let member = members.next() {
                guard let name = member.name.string, let text = member.value.string, text.utf8.count <= 512 else {
                    errors.add(.invalidValue, at: member.value, "expected a text of at most 512 bytes")
                    continue
                }
                labels.append(AlertLabel(name: name, value: text))
            }
            guard labels.count <= AlertLabel.countMax else {
                errors.add(.outOfRange, at: value, "expected at most \(AlertLabel.countMax) labels")
                return nil
            }
            return labels.sorted()
        }
    }
}
