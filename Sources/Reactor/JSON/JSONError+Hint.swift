extension JSONError {
    /// A hint about common mistakes in hand-written JSON.
    package var syntaxHint: String {
        code == .syntax ? "JSON has no comments, and no comma before a closing bracket" : ""
    }
}
