/// An error in a document, described for its author: the value, its position in the text, and the reason.
package struct JSONError: Error, Hashable, Sendable {
    /// A stable, machine-readable identifier.
    package enum Code: String, Sendable {
        case syntax
        case tooDeep = "too_deep"
        case tooLong = "too_long"
        case tooManyValues = "too_many_values"
        case duplicateMember = "duplicate_member"
        case missingMember = "missing_member"
        case unknownMember = "unknown_member"
        case wrongType = "wrong_type"
        case outOfRange = "out_of_range"
        case invalidValue = "invalid_value"
    }

    /// A pointer longer than this many bytes is shortened to the nearest enclosing value that fits.
    package static let pointerMax = 512

    package let code: Code
    /// A sentence without its full stop, with at most a short excerpt of the document.
    package let message: String
    /// A suggested fix, if there is more to say than the message does.
    package let hint: String?
    /// A JSON pointer (RFC 6901) to the invalid value, or to where a missing member belongs. For an error between two
    /// members or elements, it points to their container.
    package let pointer: String
    /// The byte offset of the error.
    package let offset: Int
    /// 1-based. Only a line feed ends a line, alone or after a carriage return.
    package let line: Int
    /// 1-based, in Unicode scalars.
    package let column: Int
}

extension JSONError: CustomStringConvertible {
    /// Safe to print on a terminal: control characters in names and excerpts are escaped.
    package var description: String {
        let place = pointer.isEmpty ? "" : " (\(pointer))"
        return Self.printable("line \(line), column \(column)\(place): \(message)")
    }

    private static func printable(_ text: String) -> String {
        let isControl = { (scalar: Unicode.Scalar) in scalar.properties.generalCategory == .control }
        return text.unicodeScalars.map { isControl($0) ? $0.escaped(asASCII: true) : String($0) }.joined()
    }
}

/// Why and where the reader stopped. It is converted to a `JSONError` once, off the fast path.
struct JSONStop: Error {
    let reason: Reason
    let offset: Int

    enum Reason {
        case tooLong, tooDeep, tooManyValues
        case byteOrderMark, emptyDocument, trailingBytes
        case expectedValue, expectedValueOrBracket, expectedNameOrBrace, expectedName, expectedColon
        case expectedCommaOrBracket, expectedCommaOrBrace
        case unknownWord, leadingZero, expectedDigit
        case endInString, controlCharacter, unknownEscape, expectedHexDigit, halfSurrogatePair, invalidUTF8
        case duplicateName
    }
}

extension JSONStop.Reason {
    var code: JSONError.Code {
        switch self {
        case .tooLong: .tooLong
        case .tooDeep: .tooDeep
        case .tooManyValues: .tooManyValues
        case .duplicateName: .duplicateMember
        case .byteOrderMark, .emptyDocument, .trailingBytes, .expectedValue, .expectedValueOrBracket,
            .expectedNameOrBrace, .expectedName, .expectedColon, .expectedCommaOrBracket, .expectedCommaOrBrace,
            .unknownWord, .leadingZero, .expectedDigit, .endInString, .controlCharacter, .unknownEscape,
            .expectedHexDigit, .halfSurrogatePair, .invalidUTF8:
            .syntax
        }
    }

    func message(under limits: JSONLimits) -> String {
        switch self {
        case .tooLong: "the document is longer than \(limits.bytesMax) bytes"
        case .tooDeep: "arrays and objects are nested more than \(limits.depthMax) deep"
        case .tooManyValues: "the document has more than \(limits.nodesMax) values and field names"
        case .byteOrderMark: "the document must begin with its value, not with a byte order mark"
        case .emptyDocument: "expected a value, but the document is empty"
        case .trailingBytes: "expected the end of the document after its value"
        case .expectedValue: "expected a value"
        case .expectedValueOrBracket: "expected a value or ']'"
        case .expectedNameOrBrace: "expected a field name in double quotes or '}'"
        case .expectedName: "expected a field name in double quotes after ','"
        case .expectedColon: "expected ':' after a field name"
        case .expectedCommaOrBracket: "expected ',' or ']' after an element"
        case .expectedCommaOrBrace: "expected ',' or '}' after a field"
        case .unknownWord: "expected true, false or null, in lower case"
        case .leadingZero: "a number of several digits must not begin with 0"
        case .expectedDigit: "expected a digit"
        case .endInString: "the document ends inside a string"
        case .controlCharacter: "a control character in a string must be written as an escape"
        case .unknownEscape: "expected one of \" \\ / b f n r t u after '\\'"
        case .expectedHexDigit: "expected four hexadecimal digits after '\\u'"
        case .halfSurrogatePair: "half of a surrogate pair is not a character"
        case .invalidUTF8: "the text is not valid UTF-8"
        case .duplicateName: "the object has an earlier field of this name"
        }
    }
}
