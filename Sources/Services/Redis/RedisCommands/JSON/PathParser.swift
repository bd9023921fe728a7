import Reactor

/// Reads a `DocumentPath` by recursive descent. Like Redis, it takes more than the RFC does: nearly any name after a
/// dot, a dot before a bracket, and blanks at the end.
struct PathParser: ~Escapable {
    private let text: Span<UInt8>
    private var at = 0
    /// Open filters and parentheses.
    private var depth = 0

    /// The RFC's limit for indexes, which also keeps their sums from overflowing.
    private static var indexMax: Int { 1 << 53 }

    @_lifetime(copy text)
    init(_ text: Span<UInt8>) { self.text = text }

    mutating func path() throws(CommandError) -> DocumentPath {
        if text.count == 1, isNext(".") { return .legacyRoot }
        let isLegacy = !consume("$")
        var first: [DocumentPath.Segment] = []
        if isLegacy, !isNext("."), !isNext("[") { first = [.init(selectors: [try shorthand()], descends: false)] }
        let segments = try segments(after: first)
        guard at == text.count else { throw expected("'.' or '['") }
        return DocumentPath(segments: segments, isLegacy: isLegacy)
    }

    private mutating func segments(after first: [DocumentPath.Segment] = []) throws(CommandError) -> [DocumentPath
        .Segment]
    {
        var segments = first
        while true {
            let hasDot = takeToken(".")
            let descends = hasDot && consume(".")
            guard hasDot || isNext("[") else { return segments }
            segments.append(.init(selectors: consume("[") ? try selectors() : [try shorthand()], descends: descends))
        }
    }

    private mutating func shorthand() throws(CommandError) -> DocumentPath.Selector {
        if consume("*") { return .all }
        let range = try word(allowsDots: false)
        guard !range.isEmpty else { throw expected("a name") }
        var name: [UInt8] = []
        name.reserveCapacity(range.count + 2)
        name.append(quoting: text.extracting(range))
        return .name(name)
    }

    private mutating func selectors() throws(CommandError) -> [DocumentPath.Selector] {
        var selectors: [DocumentPath.Selector] = []
        repeat { selectors.append(try selector()) } while takeToken(",")
        guard consume("]") else { throw expected("',' or ']'") }
        return selectors
    }

    private mutating func selector() throws(CommandError) -> DocumentPath.Selector {
        if takeToken("*") { return .all }
        if consume("?") { return .filter(try condition()) }
        if let name = try quoted() { return .name(name.source) }
        let start = try integer()
        guard takeToken(":") else {
            guard let start else { throw expected("a name in quotes, an index, a slice, '*' or '?'") }
            return .index(start)
        }
        let end = try integer()
        return .slice(start: start, end: end, step: takeToken(":") ? try integer() ?? 1 : 1)
    }

    // MARK: Filters

    private mutating func condition() throws(CommandError) -> DocumentPath.Condition {
        depth += 1
        defer { depth -= 1 }
        guard depth <= DocumentLimits.filterDepthMax else {
            throw CommandError("ERR a path nests at most \(DocumentLimits.filterDepthMax) filters and parentheses")
        }
        var choices: [DocumentPath.Condition] = []
        repeat {
            var terms: [DocumentPath.Condition] = []
            repeat { terms.append(takeToken("!") ? .not(try term()) : try term()) } while takeToken("&", "&")
            choices.append(terms.count == 1 ? terms[0] : .all(terms))
        } while takeToken("|", "|")
        return choices.count == 1 ? choices[0] : .any(choices)
    }

    private mutating func term() throws(CommandError) -> DocumentPath.Condition {
        if takeToken("(") {
            let inner = try condition()
            guard takeToken(")") else { throw expected("')'") }
            return inner
        }
        let left = try operand()
        if takeToken("=", "~") { throw CommandError("ERR the operator =~ is not supported in paths") }
        if takeToken("=", "=") { return .equal(left, try operand(comparedWith: left)) }
        if takeToken("!", "=") { return .not(.equal(left, try operand(comparedWith: left))) }
        let isLess = consume("<")
        if isLess || consume(">") {
            let orEqual = consume("=")
            let right = try operand(comparedWith: left)
            return isLess ? .less(left, right, orEqual: orEqual) : .less(right, left, orEqual: orEqual)
        }
        guard case .query(let query) = left else { throw expected("a comparison") }
        return .exists(query)
    }

    private mutating func operand(comparedWith left: DocumentPath.Operand) throws(CommandError) -> DocumentPath.Operand
    {
        let right = try operand()
        for case .query(let query) in [left, right] where !query.isSingular {
            throw expected("only names and indexes in a path that is compared")
        }
        return right
    }

    private mutating func operand() throws(CommandError) -> DocumentPath.Operand {
        let isAbsolute = takeToken("$")
        if isAbsolute || consume("@") {
            let segments = try segments()
            return .query(
                .init(segments: segments, isAbsolute: isAbsolute, isSingular: segments.allSatisfy(\.isSingular)))
        }
        if let string = try quoted() { return .literal(string) }
        let range = try word(allowsDots: true)
        guard let literal = try? JSONDocument(argument: text.extracting(range)) else {
            throw expected("'@', '$', a string, a number, true, false or null")
        }
        return .literal(literal)
    }

    // MARK: Tokens

    /// Reads a name or a literal without quotes.
    private mutating func word(allowsDots: Bool) throws(CommandError) -> Range<Int> {
        let start = at
        scan: while at < text.count {
            switch Unicode.Scalar(text[at]) {
            case " ", "\t", "\n", "\r", "[", "]", "(", ")", ",", "'", "\"", "*": break scan
            case ".": if !allowsDots { break scan }
            case "=", "!", "<", ">", "&", "|": if depth > 0 { break scan }
            default: break
            }
            at += 1
        }
        guard at > start, isNext("(") else { return start..<at }
        let name = CommandError.repeated(text.extracting(start..<at))
        throw CommandError("ERR the function \(name)() is not supported in paths")
    }

    /// Reads a string in either kind of quotes, by rewriting it as JSON. Nil if none begins here.
    private mutating func quoted() throws(CommandError) -> JSONDocument? {
        guard consume("'") || consume("\"") else { return nil }
        let closing = text[at - 1]
        var json: [UInt8] = [.quote]
        while at < text.count, text[at] != closing {
            let isEscaped = at + 1 < text.count && consume("\\")
            if isEscaped ? !isNext("'") : isNext("\"") { json.append(.backslash) }
            json.append(text[at])
            at += 1
        }
        guard consume(Unicode.Scalar(closing)) else { throw expected("a closing quote") }
        json.append(.quote)
        guard let string = try? JSONDocument(argument: json.span) else { throw expected("valid escapes in a string") }
        return string
    }

    private mutating func integer() throws(CommandError) -> Int? {
        let isNegative = takeToken("-")
        let start = at
        var number = 0
        while at < text.count, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(text[at]) {
            number = 10 * number + Int(text[at] - UInt8(ascii: "0"))
            guard number <= Self.indexMax else { throw expected("a smaller index") }
            at += 1
        }
        guard at > start || !isNegative else { throw expected("a digit") }
        return at == start ? nil : isNegative ? -number : number
    }

    private func isNext(_ character: Unicode.Scalar) -> Bool { at < text.count && text[at] == character.value }

    private mutating func consume(_ character: Unicode.Scalar) -> Bool {
        guard isNext(character) else { return false }
        at += 1
        return true
    }

    /// Skips blanks, whether the token follows or not.
    private mutating func takeToken(_ first: Unicode.Scalar, _ second: Unicode.Scalar? = nil) -> Bool {
        while consume(" ") || consume("\t") || consume("\n") || consume("\r") {}
        guard consume(first) else { return false }
        guard let second, !consume(second) else { return true }
        at -= 1
        return false
    }

    private func expected(_ what: String) -> CommandError {
        CommandError("ERR invalid path: expected \(what) at position \(at + 1)")
    }
}
