/// Common content types, stored as a four-bit code that takes no extra space. Other types are stored in full.
enum ContentTypeCode {
    /// The type names, indexed by code. Code 0 means no type. The codes are never saved or sent, so a release may
    /// change them.
    private static let names: [StaticString] = [
        "", "application/json", "text/plain", "application/octet-stream", "application/x-www-form-urlencoded",
        "text/html", "application/json; charset=utf-8", "text/plain; charset=utf-8", "text/html; charset=utf-8",
        "application/msgpack", "application/x-protobuf", "image/png", "image/jpeg", "text/css", "text/javascript",
    ]
    /// The code for an uncommon type, whose full text is stored in the record's extras section.
    static let stored: UInt8 = 15

    /// The code of the type that matches these bytes exactly, or `stored`.
    static func code(of type: Span<UInt8>) -> UInt8 {
        guard type.count > 0 else { return 0 }
        for code in 1..<names.count where names[code].utf8CodeUnitCount == type.count {
            if spell(UInt8(code)).isEqual(to: type) { return UInt8(code) }
        }
        return stored
    }

    @_lifetime(immortal)
    static func spell(_ code: UInt8) -> Span<UInt8> {
        let name = names[Int(code)]
        let span = unsafe Span(_unsafeStart: name.utf8Start, count: name.utf8CodeUnitCount)
        return unsafe _overrideLifetime(span, borrowing: ())
    }
}

extension Span<UInt8> {
    func isEqual(to other: Span<UInt8>) -> Bool {
        guard count == other.count else { return false }
        for index in indices where self[index] != other[index] {
            return false
        }
        return true
    }
}
