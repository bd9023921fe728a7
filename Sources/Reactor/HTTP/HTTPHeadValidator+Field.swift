/// Field lines, of heads and of trailers: `name ":" OWS value OWS CR LF`.
extension HTTPHeadValidator {
    mutating func readLineStart(_ bytes: Span<UInt8>, _ index: Int) throws(HTTPError) -> Int {
        switch bytes[index] {
        case .carriageReturn:
            state = .lastLineFeed
            return index + 1
        case .lineFeed:
            throw .bareLineBreak
        case .space, .tab:
            throw .fieldFolded
        default:
            guard fieldCount < limits.fieldsMax else { throw .fieldsTooMany }
            fieldCount += 1
            nameStart = UInt16(index)
            state = .name
            return index
        }
    }

    mutating func readName(_ bytes: Span<UInt8>, _ start: Int) throws(HTTPError) -> Int {
        let index = bytes.endOfRun(from: start) { $0.isToken }
        guard index < bytes.count else { return index }
        guard bytes[index] == .colon, index > Int(nameStart) else { throw Self.errorOfName(bytes[index]) }
        nameEnd = UInt16(index)
        state = .value
        return index + 1
    }

    private static func errorOfName(_ byte: UInt8) -> HTTPError {
        switch byte {
        case .lineFeed: .bareLineBreak
        case .space, .tab: .fieldNameSpaced
        default: .fieldNameMalformed
        }
    }

    mutating func readValue(_ bytes: Span<UInt8>, _ start: Int) throws(HTTPError) -> Int {
        let index = bytes.endOfRun(from: start) { $0.isFieldValue }
        guard index < bytes.count else { return index }
        guard bytes[index] == .carriageReturn else {
            throw bytes[index] == .lineFeed ? .bareLineBreak : .fieldValueControl
        }
        state = .valueLineFeed
        return index + 1
    }

    /// Applies the framing and routing rules to a complete field line.
    mutating func checkField(_ bytes: Span<UInt8>, valueEnd: Int) throws(HTTPError) {
        let name = bytes.extracting(Int(nameStart)..<Int(nameEnd))
        if isTrailers {
            guard HTTPFieldName(name) == nil, !Self.isDisguised(name) else { throw .trailerForbidden }
            return
        }
        // A parser that matches names incrementally could mistake a longer name with this prefix for the real one.
        guard name.count <= 17 || !name.extracting(first: 17).equalsIgnoringCase("transfer-encoding") else {
            throw .fieldNameDisguised
        }
        // The names checked below have these lengths, so most fields return here.
        guard name.count == 4 || name.count == 6 || name.count == 14 || name.count == 17 else { return }
        let value = Int(nameEnd) + 1..<valueEnd
        switch HTTPFieldName(name) {
        case .host: try checkHost(bytes, value)
        case .contentLength: try checkContentLength(bytes.extracting(value))
        case .transferEncoding: try checkTransferEncoding(bytes.extracting(value))
        case .expect: try checkExpectation(bytes.extracting(bytes.trimmingBlanks(value)))
        case nil: if Self.isDisguised(name) { throw .fieldNameDisguised }
        case .some: return
        }
    }

    /// Detects `Content_Length` and `Transfer_Encoding`. Gateways that pass fields as environment variables turn `-`
    /// into `_`, and so mistake these for the real fields.
    private static func isDisguised(_ name: Span<UInt8>) -> Bool {
        guard name.count == 14 || name.count == 17 else { return false }
        return name.equalsIgnoringCase("content_length") || name.equalsIgnoringCase("transfer_encoding")
    }

    private mutating func checkHost(_ bytes: Span<UInt8>, _ value: Range<Int>) throws(HTTPError) {
        guard !seen.contains(.host) else { throw .hostRepeated }
        let host = bytes.trimmingBlanks(value)
        guard Self.isHost(bytes.extracting(host)) else { throw .hostMalformed }
        seen.insert(.host)
        hostStart = UInt16(host.lowerBound)
        hostEnd = UInt16(host.upperBound)
    }

    /// The two framing fields may have at most one space after the colon, and nothing after the value. RFC 9110 §5.5
    /// allows more whitespace, but some parsers are known to mishandle it.
    @_lifetime(copy value)
    private static func framingValue(_ value: Span<UInt8>) -> Span<UInt8> {
        !value.isEmpty && value[0] == .space ? value.extracting(1..<value.count) : value
    }

    private mutating func checkContentLength(_ value: Span<UInt8>) throws(HTTPError) {
        guard !seen.contains(.contentLength) else { throw .contentLengthRepeated }
        guard !seen.contains(.chunked) else { throw .contentLengthWithEncoding }
        let digits = Self.framingValue(value)
        guard !digits.isEmpty else { throw .contentLengthMalformed }
        var length: Int64 = 0
        var overflows = false
        for index in digits.indices {
            guard digits[index].isDigit else { throw .contentLengthMalformed }
            let product = length.multipliedReportingOverflow(by: 10)
            let sum = product.partialValue.addingReportingOverflow(Int64(digits[index] - UInt8(ascii: "0")))
            overflows = overflows || product.overflow || sum.overflow
            length = sum.partialValue
        }
        guard !overflows else { throw .contentLengthTooLarge }
        seen.insert(.contentLength)
        contentLength = UInt64(length)
    }

    private mutating func checkTransferEncoding(_ value: Span<UInt8>) throws(HTTPError) {
        guard versionMinor > 0 else { throw .transferEncodingVersion }
        guard !seen.contains(.chunked) else { throw .transferEncodingRepeated }
        guard !seen.contains(.contentLength) else { throw .contentLengthWithEncoding }
        guard Self.framingValue(value).equalsIgnoringCase("chunked") else { throw .transferEncodingUnsupported }
        seen.insert(.chunked)
    }

    private mutating func checkExpectation(_ value: Span<UInt8>) throws(HTTPError) {
        guard !seen.contains(.expectation), value.equalsIgnoringCase("100-continue") else {
            throw .expectationUnsupported
        }
        seen.insert(.expectation)
    }
}
