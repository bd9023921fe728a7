import Host

extension Concern {
    /// Its text behind the label, and its remedy below that, both wrapped.
    func lines(label: String, colour: Terminal.Colour? = nil, columns: Int = Terminal.columns) -> [String] {
        textLines(label: label, colour: colour, columns: columns) + remedyLines(indent: label.count, columns: columns)
    }

    func textLines(label: String, colour: Terminal.Colour?, columns: Int) -> [String] {
        Self.wrap(text, label, columns).map { line in colour.map { Terminal.coloured(line, $0) } ?? line }
    }

    func remedyLines(indent: Int, columns: Int) -> [String] {
        remedy.map { Self.wrap($0, String(repeating: " ", count: indent) + "to do: ", columns) } ?? []
    }

    private static func wrap(_ text: String, _ label: String, _ columns: Int) -> [String] {
        Terminal.wrapped(Terminal.plain(text), label: label, columns: columns).split(separator: "\n").map(String.init)
    }
}
