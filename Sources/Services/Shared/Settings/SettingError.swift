package import Reactor

/// One setting that is wrong: where, why, and what to write instead.
package struct SettingError: Error, Equatable {
    package let place: Place
    package let message: String
    package let hint: String

    /// Where a setting was given.
    package enum Place: Equatable, Sendable {
        /// Its position in the settings file, or where it is missing. Lines and columns count from 1.
        case file(String, pointer: String, line: Int, column: Int)
        case variable(String)
        case flag(String)
    }

    package init(_ place: Place, _ message: String, hint: String) {
        self.place = place
        self.message = message
        self.hint = hint
    }
}

extension SettingError: CustomStringConvertible {
    /// `cluster.json:4:16: /cache/memory: what is wrong. What to write.` Without control characters.
    package var description: String {
        let end = hint.isEmpty ? "" : message.hasSuffix("?") ? " \(hint)" : ". \(hint)"
        let text = "\(place): \(message)\(end)"
        return text.unicodeScalars
            .map { $0.properties.generalCategory == .control ? $0.escaped(asASCII: true) : String($0) }.joined()
    }

    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            switch place {
            case .file(let file, let pointer, let line, let column):
                writer.member("file", file)
                writer.member("pointer", pointer)
                writer.member("line", line)
                writer.member("column", column)
            case .variable(let name):
                writer.member("variable", name)
            case .flag(let name):
                writer.member("flag", name)
            }
            writer.member("message", message)
            writer.member("hint", hint)
        }
    }
}

extension SettingError.Place: CustomStringConvertible {
    package var description: String {
        switch self {
        case .file(let file, let pointer, let line, let column):
            "\(file):\(line):\(column): \(pointer.isEmpty ? "the whole file" : pointer)"
        case .variable(let name), .flag(let name): name
        }
    }
}

/// All errors together, so that the user can fix them in one go.
package struct SettingErrors: Error {
    package let all: [SettingError]

    package init(all: [SettingError]) {
        self.all = all
    }
}
