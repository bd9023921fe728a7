import Reactor
import Web

/// The name of a breaker in the path of a request.
enum BreakerName {
    static let lengthMax = 128
    /// A route has this place.
    private static let reserved = "stream"

    /// Nil after having answered what is wrong with it. `allowsPrefix`: `stripe.*` stands for all that begin so.
    static func read(_ exchange: HTTPExchange, allowsPrefix: Bool = false) -> String? {
        guard let match = exchange.match else { preconditionFailure("a breaker is asked of a request without a route") }
        let head = exchange.head
        let segment = head.path.extracting(match.parameters[0])
        var name = UTF8Text.copy(segment)
        if segment.contains(UInt8(ascii: "%")) {
            var decoded: [UInt8] = []
            try? PercentCoding.decode(segment: segment, appendingTo: &decoded)
            name = UTF8Text.copy(decoded.span)
        }
        if let name, isName(allowsPrefix && name.hasSuffix("*") ? String(name.dropLast()) + "-" : name) { return name }
        let detail = "Text of 1 to \(lengthMax) bytes without control characters or *; not \(reserved)."
        exchange.respond(invalid: [Problem.Failure(parameter: "name", detail)])
        return nil
    }

    static func isName(_ text: String) -> Bool {
        (1...lengthMax).contains(text.utf8.count) && text != reserved
            && text.unicodeScalars.allSatisfy { $0 != "*" && !isControl($0) }
    }

    private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0..<0x20, 0x7F..<0xA0, 0x200E...0x200F, 0x2028...0x202E, 0x2066...0x2069: true
        default: false
        }
    }
}

private enum UTF8Text {
    /// Short text is copied without an allocation. Nil: it is not UTF-8.
    static func copy(_ bytes: Span<UInt8>) -> String? {
        guard let text = try? UTF8Span(validating: bytes) else { return nil }
        return String(copying: text)
    }
}
