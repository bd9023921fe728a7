import Reactor

/// A JSONPath (RFC 9535), or a legacy path such as `.a.b[0]`.
struct DocumentPath {
    let segments: [Segment]
    /// It does not begin with `$`, so it answers with one value or an error.
    let isLegacy: Bool

    struct Segment {
        let selectors: [Selector]
        /// `..`: the selectors apply to a value and to everything in it.
        let descends: Bool

        /// Whether it matches one child at most.
        var isSingular: Bool {
            guard !descends, selectors.count == 1 else { return false }
            return switch selectors[0] {
            case .name, .index: true
            case .all, .slice, .filter: false
            }
        }
    }

    enum Selector {
        /// Canonical text, with its quotes.
        case name([UInt8])
        case index(Int)
        case all
        case slice(start: Int?, end: Int?, step: Int)
        case filter(Condition)
    }

    indirect enum Condition {
        case any([Condition])
        case all([Condition])
        case not(Condition)
        case exists(Query)
        case equal(Operand, Operand)
        case less(Operand, Operand, orEqual: Bool)
    }

    enum Operand {
        case literal(JSONDocument)
        case query(Query)
    }

    /// A path within a filter.
    struct Query {
        let segments: [Segment]
        /// It begins with `$`, not with `@`.
        let isAbsolute: Bool
        let isSingular: Bool
    }

    /// The path of a command that names none.
    static var legacyRoot: DocumentPath { DocumentPath(segments: [], isLegacy: true) }
}

extension DocumentPath {
    init(_ text: Span<UInt8>) throws(CommandError) {
        guard text.count <= DocumentLimits.pathBytesMax else { throw .pathTooLong }
        guard (try? UTF8Span(validating: text)) != nil else { throw CommandError("ERR a path must be valid UTF-8") }
        var parser = PathParser(text)
        self = try parser.path()
    }

    /// Reads the word at `index`, or gives the root if the command ends before it.
    init(_ arguments: Arguments, at index: Int) throws(CommandError) {
        self = index < arguments.count ? try DocumentPath(arguments[index]) : .legacyRoot
    }
}

extension CommandError {
    static func missingPath(_ path: Span<UInt8>) -> CommandError {
        let text = repeated(path)
        let prefix = text.hasPrefix("$") ? "" : text.hasPrefix(".") || text.hasPrefix("[") ? "$" : "$."
        return CommandError("ERR Path '\(prefix)\(text)' does not exist")
    }
}
