import CHTTPParser

// The only file that uses http_parser. Its results are compared with the validator's, so a smuggled request would have
// to fool both in the same way.

extension HTTPRequestDecoder {
    /// http_parser, reset for each request and given only sections and lines that the validator has passed.
    @safe
    struct Parser {
        private var raw = unsafe http_parser()

        /// Collects the callbacks' results during one call. They reach it through `http_parser.data`.
        @safe
        private struct Report {
            /// The start of the head, which offsets are relative to.
            var base: UnsafePointer<CChar>?
            var fields: UnsafeMutablePointer<HTTPRequestHead.Field>?
            var fieldMax = 0
            var fieldCount = 0
            var targetStart = 0
            var targetEnd = 0
            var isComplete = false

            init() {}

            init(of head: HTTPRequestHead) {
                // Only C reads through this pointer, and C lets `char` alias any bytes.
                unsafe base = UnsafeRawPointer(head.base).assumingMemoryBound(to: CChar.self)
                unsafe fields = head.fields
                fieldMax = head.fieldCount
            }

            static func of(_ parser: UnsafeMutablePointer<http_parser>?) -> UnsafeMutablePointer<Report>? {
                unsafe parser?.pointee.data?.assumingMemoryBound(to: Report.self)
            }

            mutating func setTarget(_ start: UnsafePointer<CChar>, _ length: Int) -> Bool {
                guard let base = unsafe base else { return false }
                targetStart = unsafe start - base
                targetEnd = targetStart + length
                return true
            }

            mutating func beginField(_ start: UnsafePointer<CChar>, _ length: Int) -> Bool {
                guard let base = unsafe base, let fields = unsafe fields, fieldCount < fieldMax else { return false }
                let nameStart = UInt16(truncatingIfNeeded: unsafe start - base)
                let nameEnd = nameStart &+ UInt16(truncatingIfNeeded: length)
                unsafe fields[fieldCount] = .init(
                    nameStart: nameStart, nameEnd: nameEnd, valueStart: nameEnd, valueEnd: nameEnd)
                fieldCount += 1
                return true
            }

            mutating func endField(_ start: UnsafePointer<CChar>, _ length: Int) -> Bool {
                guard let base = unsafe base, let fields = unsafe fields, fieldCount > 0 else { return false }
                // An empty value is reported at the start of the next line, with the length 0.
                guard length > 0 else { return true }
                let valueStart = UInt16(truncatingIfNeeded: unsafe start - base)
                unsafe fields[fieldCount - 1].valueStart = valueStart
                unsafe fields[fieldCount - 1].valueEnd = valueStart &+ UInt16(truncatingIfNeeded: length)
                return true
            }
        }

        /// Parses the bytes in `head`, which the validator has passed, and fills in its fields. Returns false if the
        /// parser and the validator disagree.
        mutating func readHead(_ head: HTTPRequestHead, passedBy gate: HTTPHeadValidator) -> Bool {
            guard let report = read(head, passedBy: gate) else { return false }
            return agreesOnFields(report, with: gate)
        }

        /// The same for a validator that has read only the request line.
        mutating func readRequestLine(_ head: HTTPRequestHead, passedBy gate: HTTPHeadValidator) -> Bool {
            read(head, passedBy: gate) != nil
        }

        /// Continues after `readRequestLine` with only the lines of `match` and the empty line.
        mutating func readVaryingFields(
            _ head: HTTPRequestHead, _ match: HTTPFieldMemo.Match, passedBy gate: HTTPHeadValidator
        ) -> Bool {
            var report = Report(of: head)
            for index in 0..<match.varyingCount {
                guard read(match.varyingLines[index], into: &report) else { return false }
            }
            return read(match.end - 2..<match.end, into: &report) && agreesOnFields(report, with: gate)
        }

        private func agreesOnFields(_ report: Report, with gate: HTTPHeadValidator) -> Bool {
            isFramed(gate.body) && report.fieldCount == Int(gate.fieldCount)
                && report.isComplete == (gate.body == .none)
        }

        /// Parses a part of the report's head. Returns false if the parser stops early.
        @inline(__always)
        private mutating func read(_ part: Range<Int>, into report: inout Report) -> Bool {
            guard let base = unsafe report.base else { return false }
            return unsafe run(base + part.lowerBound, part.count, Self.headSettings, &report) == part.count
        }

        /// Reads as far as the validator has. Nil if the two disagree about the request line.
        @inline(__always)
        private mutating func read(_ head: HTTPRequestHead, passedBy gate: HTTPHeadValidator) -> Report? {
            unsafe http_parser_init(&raw, HTTP_REQUEST)
            var report = Report(of: head)
            let agrees =
                read(0..<gate.length, into: &report) && isVersion(gate.versionMinor) && isMethod(gate.method)
                && report.targetStart == Int(gate.targetStart) && report.targetEnd == Int(gate.targetEnd)
            return agrees ? report : nil
        }

        /// Reads a chunk-size line. Returns false if it does not begin a chunk of `size` bytes.
        mutating func readChunkSize(_ bytes: Span<UInt8>, expected size: UInt64) -> Bool {
            readAll(bytes, endsMessage: false) && contentLength == size
        }

        /// Parses body data or the bytes between chunks. Returns false if the parser rejects them, or disagrees about
        /// where the message ends.
        mutating func readAll(_ bytes: Span<UInt8>, endsMessage: Bool) -> Bool {
            var report = Report()
            let consumed = unsafe bytes.withUnsafeBufferPointer { buffer in
                unsafe buffer.withMemoryRebound(to: CChar.self) { buffer in
                    guard let base = buffer.baseAddress else { return 0 }
                    return unsafe run(base, buffer.count, Self.bodySettings, &report)
                }
            }
            return consumed == bytes.count && report.isComplete == endsMessage
        }

        private mutating func run(
            _ base: UnsafePointer<CChar>, _ count: Int, _ settings: http_parser_settings, _ report: inout Report
        ) -> Int {
            let consumed = unsafe withUnsafeMutablePointer(to: &report) { report in
                unsafe withUnsafePointer(to: settings) { settings in
                    unsafe raw.data = UnsafeMutableRawPointer(report)
                    return unsafe http_parser_execute(&raw, settings, base, count)
                }
            }
            unsafe raw.data = nil
            let failure = unsafe withUnsafePointer(to: raw) { unsafe tribe_parser_errno($0) }
            return failure == HPE_OK.rawValue ? consumed : -1
        }

        /// The callbacks for a head. A non-zero result stops http_parser, which shows in the consumed count.
        private static var headSettings: http_parser_settings {
            var settings = bodySettings
            unsafe settings.on_url = { parser, start, length in
                guard let report = unsafe Report.of(parser), let start = unsafe start else { return 1 }
                return unsafe report.pointee.setTarget(start, length) ? 0 : 1
            }
            unsafe settings.on_header_field = { parser, start, length in
                guard let report = unsafe Report.of(parser), let start = unsafe start else { return 1 }
                return unsafe report.pointee.beginField(start, length) ? 0 : 1
            }
            unsafe settings.on_header_value = { parser, start, length in
                guard let report = unsafe Report.of(parser), let start = unsafe start else { return 1 }
                return unsafe report.pointee.endField(start, length) ? 0 : 1
            }
            return settings
        }

        /// The callbacks for everything after the head. Trailer fields are checked and dropped.
        private static var bodySettings: http_parser_settings {
            var settings = http_parser_settings()
            unsafe settings.on_message_complete = { parser in
                guard let report = unsafe Report.of(parser) else { return 1 }
                unsafe report.pointee.isComplete = true
                return 0
            }
            return settings
        }

        private func isVersion(_ minor: UInt8) -> Bool {
            unsafe raw.http_major == 1 && UInt8(truncatingIfNeeded: raw.http_minor) == minor
        }

        private func isMethod(_ method: HTTPMethod) -> Bool {
            let expected =
                switch method {
                case .get: HTTP_GET
                case .head: HTTP_HEAD
                case .post: HTTP_POST
                case .put: HTTP_PUT
                case .delete: HTTP_DELETE
                case .patch: HTTP_PATCH
                case .options: HTTP_OPTIONS
                }
            return unsafe withUnsafePointer(to: raw) { unsafe tribe_parser_method($0) } == expected.rawValue
        }

        private func isFramed(_ body: HTTPRequestHead.Body) -> Bool {
            let flags = unsafe withUnsafePointer(to: raw) { unsafe tribe_parser_flags($0) }
            let isChunked = flags & F_CHUNKED.rawValue != 0
            let hasLength = flags & F_CONTENTLENGTH.rawValue != 0
            return switch body {
            case .none: !isChunked && (!hasLength || contentLength == 0)
            case .length(let length): !isChunked && hasLength && contentLength == length
            case .chunked: isChunked && !hasLength
            }
        }

        private var contentLength: UInt64 { unsafe raw.content_length }
    }
}
