import Reactor

/// Reading the tokens file (`tokensFile`).
package enum TokenFile {
    /// Returns the file's entries, or throws all its errors at once.
    package static func read(_ path: String) throws(Failures) -> [TokenEntry] {
        let contents: [UInt8]
        do throws(HostFile.Failure) {
            contents = Array(try HostFile.text(of: path, bytesMax: TokenTable.fileMax, [.regular, .ownerOnly]).utf8)
        } catch {
            throw Failures(lines: ["\(error)"])
        }
        do throws(TokenErrors) {
            return try TokenTable.entries(in: contents.span)
        } catch {
            throw Failures(
                lines: error.errors.map { failure in
                    let hint = failure.syntaxHint
                    return "\(path): \(failure)" + (hint.isEmpty ? "" : ". \(hint)")
                })
        }
    }

    /// For people, one line each.
    package struct Failures: Error, CustomStringConvertible {
        package let lines: [String]

        package var description: String { lines.joined(separator: "; ") }
    }
}
