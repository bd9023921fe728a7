/// The lines between the chunks of a body. They have at most 20 bytes, so an incomplete line is simply read again and
/// no state is kept between calls.
extension HTTPHeadValidator {
    /// The most hexadecimal digits in a chunk size, including leading zeros.
    static let chunkDigitsMax = 16

    /// Parses the chunk-size line at the start of `input`. Returns nil if it is incomplete.
    ///
    /// Chunk extensions are rejected, although RFC 9112 §7.1.1 says to skip them. Our clients need none, and parsers
    /// disagree about where an extension ends.
    static func chunkSize(_ input: Span<UInt8>) throws(HTTPError) -> (size: UInt64, length: Int)? {
        var size: UInt64 = 0
        var index = 0
        while index < input.count, let digit = input[index].hexValue {
            guard index < chunkDigitsMax else { throw .chunkSizeMalformed }
            size = size << 4 | UInt64(digit)
            index += 1
        }
        guard index < input.count else { return nil }
        guard input[index] == .carriageReturn, index > 0 else {
            if input[index] == .lineFeed { throw .bareLineBreak }
            throw input[index] == UInt8(ascii: ";") && index > 0 ? .chunkExtension : .chunkSizeMalformed
        }
        guard size <= UInt64(Int64.max) else { throw .chunkSizeTooLarge }
        guard index + 1 < input.count else { return nil }
        guard input[index + 1] == .lineFeed else { throw .bareLineBreak }
        return (size, index + 2)
    }

    /// Checks the CR LF after a chunk's data. Returns false if it is incomplete.
    static func chunkEnd(_ input: Span<UInt8>) throws(HTTPError) -> Bool {
        if input.count > 0 && input[0] != .carriageReturn { throw .chunkEndMissing }
        if input.count > 1 && input[1] != .lineFeed { throw .chunkEndMissing }
        return input.count > 1
    }
}
