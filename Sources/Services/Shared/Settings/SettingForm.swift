package import Reactor

/// How the values of one type are written: in the file as JSON, in variables and flags as text.
package struct SettingForm<Value: Sendable>: Sendable {
    /// Names the kind of value, such as "a size".
    let noun: String
    /// The same with an example: "a size such as \"64KiB\"".
    let phrase: String
    /// The allowed range, for the manual: `1 to 256`. Empty if `phrase` is enough.
    let bounds: String
    /// The JSON types that the settings file may use for the value.
    let kinds: [JSONValue.Kind]
    /// Parses the text of a variable or flag, the content of a JSON string, or the source text of a JSON number.
    let parse: @Sendable (String, SettingContext) -> Result<Value, SettingProblem>
    let show: @Sendable (Value) -> SettingValue
    /// Reads structured values from the file, such as the list of nodes. If nil, only `parse` is used.
    var readJSON: (@Sendable (JSONValue, SettingContext, JSONErrors, _ isSecret: Bool) -> Value?)?
}

/// The context needed to parse a value.
struct SettingContext: Sendable {
    /// The base for relative paths: the folder of the settings file, or the working directory.
    var folder: String
    /// Replaces `{id}` in paths. If nil, the placeholder stays.
    var nodeID: String?
}

/// The reason why a text is not a valid value for a setting.
struct SettingProblem: Error {
    let code: JSONError.Code
    let message: String

    init(_ code: JSONError.Code, _ message: String) {
        self.code = code
        self.message = message
    }
}

extension SettingForm {
    /// Reads a value from the file. If it is invalid, records the error and returns nil.
    func read(_ value: JSONValue, _ context: SettingContext, _ errors: JSONErrors, isSecret: Bool) -> Value? {
        if let readJSON { return readJSON(value, context, errors, isSecret) }
        guard kinds.contains(value.kind), let text = value.string ?? value.scalarText else {
            errors.add(.wrongType, at: value, hint: hint, "expected \(noun), got \(value.kind.phrase)")
            return nil
        }
        switch parse(text, context) {
        case .success(let output):
            return output
        case .failure(let problem):
            let got = isSecret ? "" : ", got \(value.excerpt)"
            errors.add(problem.code, at: value, hint: hint, "\(problem.message)\(got)")
            return nil
        }
    }

    /// Tells the user how to write a valid value.
    var hint: String { "Write \(phrase)\(bounds.isEmpty ? "" : ", \(bounds)")" }

    /// This form made optional: null in the file, or an empty variable, means nil.
    var optional: SettingForm<Value?> {
        SettingForm<Value?>(
            noun: noun, phrase: phrase, bounds: bounds, kinds: kinds,
            parse: { text, context in text.isEmpty ? .success(nil) : parse(text, context).map { $0 } },
            show: { $0.map(show) ?? .none },
            readJSON: { value, context, errors, isSecret in
                value.isNull ? .some(nil) : read(value, context, errors, isSecret: isSecret)
            })
    }

    fileprivate static func range<Number: Comparable>(
        _ value: Number, _ range: ClosedRange<Number>, _ render: (Number) -> String
    ) -> SettingProblem? {
        guard !range.contains(value) else { return nil }
        return SettingProblem(.outOfRange, "expected \(text(of: range, render))")
    }

    fileprivate static func text<Number>(of range: ClosedRange<Number>, _ render: (Number) -> String) -> String {
        render(range.lowerBound) + (range.lowerBound == range.upperBound ? "" : " to " + render(range.upperBound))
    }
}

extension JSONValue {
    /// A number, boolean or null as it is written.
    fileprivate var scalarText: String? {
        switch kind {
        case .number, .boolean, .null: sourceText
        case .string, .array, .object: nil
        }
    }
}

// MARK: - Numbers

extension SettingForm where Value == Int {
    package static func number(_ range: ClosedRange<Int>) -> SettingForm {
        SettingForm(
            noun: "a whole number", phrase: "a whole number", bounds: text(of: range) { "\($0)" },
            kinds: [.number],
            parse: { text, _ in
                guard let number = Int(text) else {
                    return .failure(SettingProblem(.invalidValue, "expected a whole number"))
                }
                return Self.range(number, range, { "\($0)" }).map { .failure($0) } ?? .success(number)
            },
            show: { .number($0) })
    }

    /// A size in bytes. With `share`, a percentage of the process's memory limit is accepted too.
    package static func size(_ range: ClosedRange<Int>, share: Bool = false) -> SettingForm {
        let render: @Sendable (Int) -> String = { ByteSize.render($0) }
        return SettingForm(
            noun: "a size with its unit",
            phrase: share ? #"a size such as "256MiB", or a share such as "25%""# : #"a size such as "64KiB""#,
            bounds: "\(render(range.lowerBound)) to \(render(range.upperBound))", kinds: [.string, .number],
            parse: { text, _ in
                do throws(ByteSize.Failure) {
                    if share, let size = Self.share(text) { return .success(size) }
                    let size = try ByteSize.parse(text.utf8.span)
                    return Self.range(size, range, render).map { .failure($0) } ?? .success(size)
                } catch {
                    return .failure(
                        SettingProblem(
                            error == .tooLarge ? .outOfRange : .invalidValue, "expected a size with its unit"))
                }
            },
            show: { .text(render($0)) })
    }

    /// Converts a percentage of the process's memory limit, such as `25%`, to bytes.
    private static func share(_ text: String) -> Int? {
        guard text.hasSuffix("%"), let percent = Int(text.dropLast()), (1...100).contains(percent) else { return nil }
        return max(HostProcess.memoryLimit / 100 * percent, NodeSettings.memoryMin)
    }
}

extension SettingForm where Value == Interval {
    package static func time(
        _ range: ClosedRange<Interval> = .milliseconds(1)...Interval(DurationText.longest)
    ) -> SettingForm {
        let render: @Sendable (Interval) -> String = \.text
        return SettingForm(
            noun: "a duration", phrase: #"a duration such as "500ms", "30s" or "5m""#,
            bounds: "\(render(range.lowerBound)) to \(render(range.upperBound))", kinds: [.string, .number],
            parse: { text, _ in
                do throws(DurationText.Failure) {
                    let time = Interval(try DurationText.parse(text.utf8.span))
                    return Self.range(time, range, render).map { .failure($0) } ?? .success(time)
                } catch {
                    return .failure(
                        SettingProblem(
                            error == .tooLong ? .outOfRange : .invalidValue, "expected a duration"))
                }
            },
            show: { .text(render($0)) })
    }
}

// MARK: - Words and texts

extension SettingForm where Value == Bool {
    package static var boolean: SettingForm {
        SettingForm(
            noun: "true or false", phrase: "true or false", bounds: "", kinds: [.boolean],
            parse: { text, _ in
                switch text {
                case "true": .success(true)
                case "false": .success(false)
                default: .failure(SettingProblem(.invalidValue, "expected true or false"))
                }
            },
            show: { .boolean($0) })
    }
}

extension SettingForm {
    /// One of a few words.
    package static func word(_ words: [(text: String, value: Value)]) -> SettingForm where Value: Equatable {
        let phrase = words.map { "\"\($0.text)\"" }.joined(separator: " or ")
        return SettingForm(
            noun: phrase, phrase: phrase, bounds: "", kinds: [.string],
            parse: { text, _ in
                if let word = words.first(where: { $0.text == text }) { return .success(word.value) }
                let meant = EditDistance.nearest(to: text, among: words.map(\.text))
                let question = meant.map { ", perhaps \"\($0)\"" } ?? ""
                return .failure(SettingProblem(.invalidValue, "expected \(phrase)\(question)"))
            },
            show: { value in .text(words.first { $0.value == value }?.text ?? "") })
    }

}

extension SettingForm where Value: CaseIterable & RawRepresentable & Equatable, Value.RawValue == String {
    /// One of the raw values.
    static var anyWord: SettingForm { word(Value.allCases.map { ($0.rawValue, $0) }) }
}

extension SettingForm where Value == String {
    private static func string(
        _ phrase: String, bounds: String = "", check: @escaping @Sendable (String) -> Bool
    ) -> SettingForm {
        SettingForm(
            noun: phrase, phrase: phrase, bounds: bounds, kinds: [.string],
            parse: { text, _ in
                check(text) ? .success(text) : .failure(SettingProblem(.invalidValue, "expected \(phrase)"))
            },
            show: { .text($0) })
    }

    package static func letters(of alphabet: String) -> SettingForm {
        string("some of the letters \"\(alphabet)\"") { $0.allSatisfy(alphabet.contains) }
    }

    static func name(lengthMax: Int) -> SettingForm {
        string("a name of letters, digits, \"-\", \"_\" and \".\"", bounds: "1 to \(lengthMax) characters") { text in
            (1...lengthMax).contains(text.utf8.count)
                && text.utf8.allSatisfy { byte in
                    switch byte {
                    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "_"),
                        UInt8(ascii: "."):
                        true
                    default: false
                    }
                }
        }
    }

    /// Absolute, or relative to the folder of the file; `{id}` is the node's id.
    static var path: SettingForm {
        SettingForm(
            noun: "a path", phrase: "a path; a relative one begins at the settings file, {id} is the node's id",
            bounds: "",
            kinds: [.string],
            parse: { text, context in
                guard !text.isEmpty, !text.utf8.contains(0) else {
                    return .failure(SettingProblem(.invalidValue, "expected a path"))
                }
                let named = context.nodeID.map { text.replacing("{id}", with: $0) } ?? text
                return .success(named.hasPrefix("/") ? named : "\(context.folder)/\(named)")
            },
            show: { .text($0) })
    }

    /// An IP address.
    static var address: SettingForm {
        string("an IP address such as \"0.0.0.0\"") { SocketAddress.isNumeric(host: $0) }
    }

    static var url: SettingForm {
        string("a URL such as \"https://example.com/hook\"") { Self.isURL($0) }
    }

    /// libcurl would encode an invisible character that came along from a web page, and so call another URL.
    package static func isURL(_ text: String) -> Bool {
        HTTPURL(text) != nil && text.unicodeScalars.allSatisfy(\.isASCII)
    }
}

extension SettingForm where Value == String? {
    package static var optionalPath: SettingForm { SettingForm<String>.path.optional }
    package static var optionalURL: SettingForm { SettingForm<String>.url.optional }
}

extension SettingForm where Value == Interval? {
    package static func optionalTime(_ range: ClosedRange<Interval>) -> SettingForm {
        SettingForm<Interval>.time(range).optional
    }
}

extension SettingForm where Value == [String] {
    /// IP addresses, each with an optional prefix length.
    package static var networks: SettingForm {
        list(of: "networks", #"networks such as "10.0.0.0/8" or "fd00::/8""#) { IPNetwork($0) != nil }
    }

    static var hostNames: SettingForm {
        list(of: "host names", #"host names such as "cache.example.com" or "*.example.com""#, HostName.isPattern)
    }

    /// A JSON array in the file, or comma-separated text in a variable or flag.
    private static func list(
        of noun: String, _ phrase: String, _ isValid: @escaping @Sendable (String) -> Bool
    ) -> SettingForm {
        SettingForm(
            noun: "a list of \(noun)", phrase: "a list of \(phrase)", bounds: "at most \(listCountMax)",
            kinds: [.array],
            parse: { text, _ in
                let parts = text.split(separator: ",").map { String($0).trimmingBlanks }
                guard let wrong = parts.first(where: { !isValid($0) }) else { return .success(parts) }
                return .failure(
                    SettingProblem(.invalidValue, "expected \(phrase), got \"\(wrong)\""))
            },
            show: { .list($0.map { .text($0) }) },
            readJSON: { value, _, errors, _ in
                let shape = JSONShape<String>.text(phrase) { isValid($0) ? $0 : nil }
                return JSONShape.array(of: shape, countMax: listCountMax).read(value, errors)
            })
    }

    private static var listCountMax: Int { 256 }
}

extension String {
    fileprivate var trimmingBlanks: String {
        String(drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
    }
}
