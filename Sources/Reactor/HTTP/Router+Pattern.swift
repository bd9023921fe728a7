/// The pattern of a route, `/v1/cache/{key}/touch`: segments between slashes, each a literal or a parameter.
///
/// A parameter matches exactly one non-empty raw segment, so an escaped slash (`%2F`) stays inside it. An empty segment
/// may only be the last: `/` is the root, and `/a/` differs from `/a`.
package struct RoutePattern: Hashable, Sendable {
    package static let parametersMax = 4

    package let text: String
    package let segments: [Segment]

    package enum Segment: Hashable, Sendable {
        case text(String)
        case parameter(Parameter)
    }

    package struct Parameter: Hashable, Sendable {
        package let name: String
        package let kind: Kind
    }

    /// The raw bytes that a parameter accepts. The router tries the kinds in this order, narrowest first. Escapes are
    /// not decoded, so they match only `any`, and the handler must validate the decoded value.
    package enum Kind: UInt8, CaseIterable, Sendable {
        /// 1 to 19 digits: an unsigned number that fits 64 bits.
        case int
        /// Letters, digits, `_` and `-`.
        case word
        /// Everything.
        case any
    }

    package init(_ text: String) throws(RouterError) {
        guard text.first == "/" else { throw .malformed(text, "it must begin with '/'") }
        var segments: [Segment] = []
        let pieces = text.dropFirst().split(separator: "/", omittingEmptySubsequences: false)
        for (index, piece) in pieces.enumerated() {
            guard !piece.isEmpty || index == pieces.count - 1 else { throw .malformed(text, "a segment is empty") }
            do throws(SegmentError) {
                segments.append(try Segment(piece))
            } catch {
                throw .malformed(text, "'\(piece)' \(error.reason)")
            }
        }
        self.text = text
        self.segments = segments
        let names = parameters.map(\.name)
        guard names.count <= Self.parametersMax else {
            throw .malformed(text, "it has more than \(Self.parametersMax) parameters")
        }
        guard Set(names).count == names.count else { throw .malformed(text, "two parameters have one name") }
    }

    package var parameters: [Parameter] {
        segments.compactMap { segment in
            switch segment {
            case .text: nil
            case .parameter(let parameter): parameter
            }
        }
    }

    /// The pattern as OpenAPI writes it: parameters without their kinds.
    package var template: String {
        segments.map { segment in
            switch segment {
            case .text(let text): "/\(text)"
            case .parameter(let parameter): "/{\(parameter.name)}"
            }
        }.joined()
    }
}

/// The rest of a sentence that begins with the segment.
private struct SegmentError: Error {
    let reason: String
}

extension RoutePattern.Segment {
    fileprivate init(_ piece: Substring) throws(SegmentError) {
        guard piece.contains(where: { $0 == "{" || $0 == "}" }) else {
            self = .text(try Self.checked(piece))
            return
        }
        guard piece.first == "{", piece.last == "}" else {
            throw SegmentError(reason: "must be a text or a parameter, not both")
        }
        let parts = piece.dropFirst().dropLast().split(separator: ":", omittingEmptySubsequences: false)
        guard let name = parts.first, Self.isName(name), parts.count <= 2 else {
            throw SegmentError(reason: "is not of the form {name} or {name:kind}, the name in letters")
        }
        guard let kind = Kind(parts.count == 2 ? parts[1] : nil) else {
            throw SegmentError(reason: "has a kind that is neither int nor word")
        }
        self = .parameter(RoutePattern.Parameter(name: String(name), kind: kind))
    }

    private typealias Kind = RoutePattern.Kind

    private static func isName(_ name: Substring) -> Bool {
        !name.isEmpty && name.allSatisfy { $0.isASCII && $0.isLetter }
    }

    /// A literal may contain only RFC 3986's unreserved characters. They need no escapes, so the router can compare raw
    /// bytes.
    private static func checked(_ text: Substring) throws(SegmentError) -> String {
        guard text != ".", text != ".." else { throw SegmentError(reason: "is collapsed by clients") }
        guard text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._~".contains($0)) }) else {
            throw SegmentError(reason: "has a character that is not one of A-Z a-z 0-9 - . _ ~")
        }
        return String(text)
    }
}

extension RoutePattern.Kind {
    fileprivate init?(_ word: Substring?) {
        switch word {
        case nil: self = .any
        case "int": self = .int
        case "word": self = .word
        default: return nil
        }
    }
}

/// Why a router could not be built. A bug of the route table, found at start.
package enum RouterError: Error, Hashable, Sendable {
    case malformed(_ pattern: String, _ reason: String)
    /// Two routes have the same method and shape, so the second is unreachable.
    case clash(_ first: String, _ second: String)
    /// Two routes use different names for the same parameter, although clients see them as one path.
    case namesDiffer(_ first: String, _ second: String)
}

extension RouterError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .malformed(let pattern, let reason): "the pattern \(pattern) is malformed: \(reason)"
        case .clash(let first, let second): "\(first) and \(second) match the same requests"
        case .namesDiffer(let first, let second): "\(first) and \(second) give one parameter two names"
        }
    }
}
