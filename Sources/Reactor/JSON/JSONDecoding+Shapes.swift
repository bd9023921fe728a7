/// Validates a JSON value and decodes it as an `Output`. An invalid value records an error.
///
/// Store composite shapes, such as `.object` or `.array(of:)`, in constants, because creating one allocates.
package struct JSONShape<Output>: Sendable {
    /// Returns nil if the value is invalid, and records the reason in `errors`.
    package let read: @Sendable (JSONValue, JSONErrors) -> Output?

    package init(read: @escaping @Sendable (JSONValue, JSONErrors) -> Output?) {
        self.read = read
    }
}

extension JSONShape {
    /// A string that `parse` understands; `phrase` says what it must be, as in "a duration such as \"30s\"".
    package static func text(_ phrase: String, parse: @escaping @Sendable (String) -> Output?) -> JSONShape {
        JSONShape { value, errors in
            guard let string = value.string else {
                errors.addMismatch(at: value, expected: phrase)
                return nil
            }
            guard let output = parse(string) else {
                errors.add(.invalidValue, at: value, "expected \(phrase), got \(value.excerpt)")
                return nil
            }
            return output
        }
    }

    /// An object whose members `read` asks for; those it does not ask for are errors.
    package static func object(_ read: @escaping @Sendable (inout JSONFields) -> Output?) -> JSONShape {
        JSONShape { value, errors in
            var fields = JSONFields(of: value, errors)
            let output = read(&fields)
            fields.reportExtraMembers()
            return output
        }
    }

    /// An array of at most `countMax` elements of one shape. Nil if any of them is invalid.
    package static func array<Element>(of element: JSONShape<Element>, countMax: Int) -> JSONShape
    where Output == [Element] {
        JSONShape { value, errors in
            guard var elements = value.elements else {
                errors.addMismatch(at: value, expected: "an array")
                return nil
            }
            let count = elements.count
            guard count <= countMax else {
                errors.add(.outOfRange, at: value, "expected at most \(countMax) elements, got \(count)")
                return nil
            }
            var outputs: [Element] = []
            outputs.reserveCapacity(count)
            while let next = elements.next() {
                if let output = element.read(next, errors) { outputs.append(output) }
            }
            return outputs.count == count ? outputs : nil
        }
    }
}

extension JSONShape where Output: CaseIterable & RawRepresentable & Sendable, Output.RawValue == String {
    /// A string: one of the raw values of `Output`.
    package static var word: JSONShape {
        let words = Array(Output.allCases)
        let phrase = "one of " + words.map { "\"\($0.rawValue)\"" }.joined(separator: ", ")
        return JSONShape { value, errors in
            if let word = words.first(where: { value.equals($0.rawValue) }) { return word }
            if value.kind == .string {
                errors.add(.invalidValue, at: value, "expected \(phrase), got \(value.excerpt)")
            } else {
                errors.addMismatch(at: value, expected: phrase)
            }
            return nil
        }
    }
}

extension JSONShape where Output == String {
    package static var string: JSONShape {
        JSONShape { value, errors in
            if let string = value.string { return string }
            errors.addMismatch(at: value, expected: "a string")
            return nil
        }
    }
}

extension JSONShape where Output == [UInt8] {
    /// Any value, as its raw source bytes.
    package static var source: JSONShape {
        JSONShape { value, _ in Array(span: value.span) }
    }
}

extension JSONShape where Output == Bool {
    package static var boolean: JSONShape {
        JSONShape { value, errors in
            if let boolean = value.boolean { return boolean }
            errors.addMismatch(at: value, expected: "a boolean")
            return nil
        }
    }
}

extension JSONShape where Output: FixedWidthInteger & Sendable {
    /// A number without fraction and exponent.
    package static func integer(in range: ClosedRange<Output>) -> JSONShape {
        JSONShape { value, errors in
            guard value.kind == .number else {
                errors.addMismatch(at: value, expected: "a whole number")
                return nil
            }
            guard value.isInteger else {
                errors.add(.invalidValue, at: value, "expected a whole number, got \(value.excerpt)")
                return nil
            }
            guard let integer: Output = value.integer(), range.contains(integer) else {
                let bounds = "\(range.lowerBound) to \(range.upperBound)"
                errors.add(.outOfRange, at: value, "expected \(bounds), got \(value.excerpt)")
                return nil
            }
            return integer
        }
    }
}

extension JSONShape where Output == Int64 {
    package static var int64: JSONShape { .integer(in: .min ... .max) }
}

extension JSONShape where Output == Double {
    package static func number(in range: ClosedRange<Double>) -> JSONShape {
        JSONShape { value, errors in
            guard value.kind == .number else {
                errors.addMismatch(at: value, expected: "a number")
                return nil
            }
            guard let number = value.double, range.contains(number) else {
                let bounds = "\(range.lowerBound) to \(range.upperBound)"
                errors.add(.outOfRange, at: value, "expected \(bounds), got \(value.excerpt)")
                return nil
            }
            return number
        }
    }
}

extension JSONErrors {
    func addMismatch(at value: JSONValue, expected phrase: String) {
        add(.wrongType, at: value, "expected \(phrase), got \(value.kind.phrase)")
    }
}

extension JSONValue.Kind {
    package var phrase: String {
        switch self {
        case .null: "null"
        case .boolean: "a boolean"
        case .number: "a number"
        case .string: "a string"
        case .array: "an array"
        case .object: "an object"
        }
    }
}

extension JSONValue {
    private static let excerptMax = 48

    /// The start of the source text, for error messages. Escapes are not decoded, so that a string's control characters
    /// cannot reach a terminal.
    package var excerpt: String {
        var text = span
        guard text.count > Self.excerptMax else { return sourceText }
        text = text.extracting(first: Self.excerptMax)
        while let last = text.indices.last, text[last] & 0xC0 == 0x80 {
            text = text.extracting(droppingLast: 1)
        }
        if let last = text.indices.last, text[last] >= 0xC0 {
            text = text.extracting(droppingLast: 1)
        }
        return String(validated: text) + "…"
    }
}
