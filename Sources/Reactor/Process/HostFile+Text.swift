import FoundationEssentials

// Text as editors save it. Both functions drop a byte order mark, and leave line ends as they are.
extension HostFile {
    /// Reads a regular file in UTF-8, or in UTF-16 with a byte order mark.
    package static func text(of path: String, bytesMax: Int, _ demand: Demand = .regular) throws(Failure) -> String {
        try check(path, demand.union(.regular))
        guard status(of: path)?.byteCount ?? 0 <= bytesMax else { throw Failure(path: path, exceeding: bytesMax) }

        var encoding = String.Encoding.utf8
        guard let text = try? String(contentsOfFile: path, usedEncoding: &encoding) else {
            throw Failure(notText: path)
        }
        return text
    }

    /// Reads UTF-8 from a file that may be a pipe, which the library's reader of files refuses.
    package static func pipedText(of path: String, bytesMax: Int) throws(Failure) -> String {
        let bytes = try contents(of: path, bytesMax: bytesMax, [])
        guard let text = String(bytes: bytes, encoding: .utf8) else { throw Failure(notText: path) }
        return text
    }
}
