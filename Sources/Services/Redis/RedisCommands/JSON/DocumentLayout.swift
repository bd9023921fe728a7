import Reactor

/// The white space that JSON.GET adds to canonical text.
struct DocumentLayout {
    var indent: [UInt8] = []
    var newline: [UInt8] = []
    var space: [UInt8] = []

    /// Takes the option at `index` and its value. Returns false if that word is no option.
    mutating func readOption(at index: Int, of arguments: Arguments) throws(CommandError) -> Bool {
        let isIndent = arguments.has("indent", at: index)
        let isNewline = arguments.has("newline", at: index)
        guard isIndent || isNewline || arguments.has("space", at: index) else { return false }
        guard index + 1 < arguments.count else { throw .syntax }
        let text = arguments.bytes(index + 1)
        if isIndent { indent = text } else if isNewline { newline = text } else { space = text }
        return true
    }

    func apply(to text: [UInt8], _ budget: inout DocumentBudget) throws(CommandError) -> [UInt8] {
        guard !indent.isEmpty || !newline.isEmpty || !space.isEmpty else { return text }
        var added = 0
        Self.forEachGap(in: text) { _, level in
            added = min(added + (level.map { newline.count + $0 * indent.count } ?? space.count), Reply.copiedMax + 1)
        }
        try budget.reserve(added)

        var out: [UInt8] = []
        out.reserveCapacity(text.count + added)
        var at = 0
        Self.forEachGap(in: text) { offset, level in
            out += text[at..<offset]
            at = offset
            out += level == nil ? space : newline
            for _ in 0..<(indent.isEmpty ? 0 : level ?? 0) { out += indent }
        }
        out += text[at...]
        return out
    }

    /// Shows each offset at which a line begins, with its level, and each offset behind a colon, without one.
    private static func forEachGap(in text: [UInt8], _ body: (_ offset: Int, _ level: Int?) -> Void) {
        var level = 0
        var isInString = false
        var at = 0
        while at < text.count {
            let character = Unicode.Scalar(text[at])
            at += 1
            switch character {
            case "\"": isInString.toggle()
            case "\\": at += 1
            case _ where isInString: break
            case ":": body(at, nil)
            case ",": body(at, level)
            case "[" where text[at] == UInt8(ascii: "]"), "{" where text[at] == UInt8(ascii: "}"): at += 1
            case "[", "{":
                level += 1
                body(at, level)
            case "]", "}":
                level -= 1
                body(at - 1, level)
            default: break
            }
        }
    }
}
