import Reactor

/// Reading the tokens file (`tokensFile`).
package enum TokenFile {
    /// Returns the file's entries, or throws all its faults at once.
    package static func read(_ path: String) throws(Faults) -> [TokenEntry] {
        let contents: [UInt8]
        do throws(HostFile.Fault) {
            contents = Array(try HostFile.text(of: path, bytesMax: TokenTable.fileMax, [.regular, .ownerOnly]).utf8)
        } catch {
            throw Faults(lines: ["\(error)"])
        }
        do throws(TokenFaults) {
            return try TokenTable.entries(in: contents.span)
        } catch {
            throw Faults(
                lines: error.faults.map { fault in
                    let hint = fault.syntaxHint
                    return "\(path): \(fault)" + (hint.isEmpty ? "" : ". \(hint)")
                })
        }
    }

    /// For people, one line each.
    package struct Faults: Error, CustomStringConvertible {
        package let lines: [String]

        package var description: String { lines.joined(separator: "; ") }
    }
}
