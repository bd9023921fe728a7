extension JSONFault {
    /// What people get wrong in files of JSON that they write themselves.
    package var syntaxHint: String {
        code == .syntax ? "JSON has no comments, and no comma before a closing bracket" : ""
    }
}
