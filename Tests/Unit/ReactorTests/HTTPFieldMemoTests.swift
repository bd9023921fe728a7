import Reactor
import Testing

/// A decoder that remembers fields must read every head as a new decoder does.
struct HTTPFieldMemoTests {
    private static let fields = "Host: a\r\nAuthorization: Bearer one \r\nX-Empty:\r\nConnection: keep-alive\r\n\r\n"

    private static let writes = [
        "Host: a\r\nContent-Length: 3\r\nAccept: */*\r\nidempotency-key: k1 \r\nAuthorization: Bearer one\r\n\r\nabc",
        "Idempotency-Key:\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: x\r\nContent-Length:3\r\n\r\nabc",
        "Host: a\r\nContent-Length: 0\r\n\r\n", "Host: a\r\nIdempotency-Key: k1\r\nIdempotency-Key: k2\r\n\r\n",
    ]

    /// Every event in `text`, with all that a head says.
    private func read(_ text: String, by decoder: inout HTTPRequestDecoder) -> [String] {
        let (bytes, head) = (Array(text.utf8), HTTPRequestHead())
        func string(_ span: Span<UInt8>) -> String { String(decoding: [UInt8](span: span), as: UTF8.self) }
        var events: [String] = []
        var start = 0
        do {
            while true {
                let (event, consumed) = try decoder.next(bytes.span.extracting(start...), into: head)
                start += consumed
                events.append("\(event) \(start)")
                if event == .incomplete { return events }
                guard event == .head else { continue }
                let fields = (0..<head.fieldCount).map { "\(string(head.name(at: $0)))=\(string(head.value(at: $0)))" }
                events.append(
                    "\(head.method) \(string(head.path)) \(string(head.query)) \(head.versionMinor) \(head.keepAlive) "
                        + "\(head.body) \(head.expectsContinue) \(fields) "
                        + string(head.valueOrEmpty(of: .authorization))
                )
            }
        } catch {
            return events + ["\(error)"]
        }
    }

    private func warmDecoder(_ fields: String = fields) -> HTTPRequestDecoder {
        var decoder = HTTPRequestDecoder(limits: HTTPLimits())
        for _ in 0..<2 { _ = read("POST /first HTTP/1.1\r\n" + fields, by: &decoder) }
        let remembers = decoder.remembersFields
        #expect(remembers)
        return decoder
    }

    private func expectSameReading(of text: String, after fields: String = fields) {
        var warm = warmDecoder(fields)
        var fresh = HTTPRequestDecoder(limits: HTTPLimits())
        let readings = (read(text, by: &warm), read(text, by: &fresh))
        #expect(readings.0 == readings.1, "\(text.debugDescription)")
    }

    @Test(arguments: [
        "GET /a/longer/path?refresh=20s HTTP/1.1\r\n", "DELETE / HTTP/1.1\r\n", "\r\nHEAD /x HTTP/1.1\r\n",
        "OPTIONS * HTTP/1.1\r\n", "GET / HTTP/1.0\r\n", "GET http://a/x HTTP/1.1\r\n", "GET http://b/x HTTP/1.1\r\n",
        "GET / HTTP/1.1\n", "GET /a b HTTP/1.1\r\n", "BREW / HTTP/1.1\r\n", "\n", "",
        "PUT / HTTP/1.1\r\nContent-Length: 3\r\n", "GET /" + String(repeating: "x", count: 70_000) + " HTTP/1.1\r\n",
    ])
    func anyRequestLineBeforeTheSameFields(_ line: String) {
        expectSameReading(of: line + Self.fields + "GET /next")
    }

    @Test(arguments: [fields] + writes)
    func anyChangedAddedOrMissingByte(_ fields: String) {
        let bytes = Array(("PUT /x HTTP/1.1\r\n" + fields + "GET / HTTP/1.1\r\nHost: b\r\n\r\n").utf8)
        func check(_ bytes: some Collection<UInt8>) {
            expectSameReading(of: String(decoding: bytes, as: UTF8.self), after: fields)
        }
        for index in bytes.indices {
            check(bytes[..<index])
            check(bytes[..<index] + bytes[(index + 1)...])
            for byte in Array("z0 \t\r\n:\0".utf8) {
                check(bytes[..<index] + [byte] + bytes[index...])
                check(bytes[..<index] + [byte] + bytes[(index + 1)...])
            }
        }
    }

    @Test(arguments: [
        "", " 0", " 12", "5", "  5", " 5 ", " +5", " 5, 5", " 99999999999999999999", " 5\r\nContent-Length: 6",
        " 5\r\nTransfer-Encoding: chunked", " 5\nTransfer-Encoding: chunked", " 5\r\n 6", " 5\r\n\r\nGET / HTTP/1.1",
        " 5\rX: y", " " + String(repeating: "0", count: 2_000) + "5", " " + String(repeating: "0", count: 70_000),
    ])
    func anyValueInTheVaryingFields(_ value: String) {
        for (length, key) in [(value, " k"), (" 5", value), (value, value)] {
            let fields =
                "Content-Length:\(length)\r\nAccept: */*\r\nidempotency-key:\(key)\r\nAuthorization: Bearer one"
            let text = "PUT /x HTTP/1.1\r\nHost: a\r\n\(fields)\r\n\r\n123456789012GET /next"
            expectSameReading(of: text, after: Self.writes[0])
        }
    }

    @Test func otherLengthsAndKeysAreNoMisses() {
        var decoder = HTTPRequestDecoder(limits: HTTPLimits())
        for length in 1...12 {
            let body = String(repeating: "x", count: length)
            let fields = "Host: a\r\nIdempotency-Key: \(body)\r\nContent-Length: \(length)\r\n\r\n"
            _ = read("POST / HTTP/1.1\r\n" + fields + body, by: &decoder)
        }
        let remembers = decoder.remembersFields
        #expect(remembers)
    }

    @Test(arguments: [true, false], ["1\r\n\r\nx", "0\r\n\r\n"])
    func writesNeverEndTheMemoOfReads(isWarm: Bool, rest: String) {
        var decoder = isWarm ? warmDecoder() : HTTPRequestDecoder(limits: HTTPLimits())
        for round in 0..<8 {
            for number in 1...8 {
                _ = read("PUT / HTTP/1.1\r\nHost: h\(number)\r\nContent-Length: " + rest, by: &decoder)
            }
            let survives = decoder.remembersFields
            #expect(survives == (isWarm || round > 0))
            _ = read("GET / HTTP/1.1\r\n" + Self.fields, by: &decoder)
        }
    }

    @Test(arguments: [
        "Expect: 100-continue\r\nContent-Length: 1\r\n\r\nx", "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    ])
    func otherFramingIsReadInFull(_ rest: String) {
        var decoder = HTTPRequestDecoder(limits: HTTPLimits())
        let readings = (0..<4).map { _ in read("PUT / HTTP/1.1\r\nHost: a\r\n" + rest, by: &decoder) }
        #expect(Set(readings).count == 1)
    }

    @Test(arguments: -1...1)
    func aKeyThatFillsTheHead(excess: Int) {
        let text = "PUT /x HTTP/1.1\r\n" + Self.writes[0]
        let room = HTTPLimits().headerMax - (text.utf8.count - "abc".count)
        let key = "k1" + String(repeating: "k", count: room + excess)
        expectSameReading(of: text.replacing("k1", with: key), after: Self.writes[0])
    }

    @Test func fourMissesInARowEndIt() {
        var decoder = warmDecoder()
        let remembers = [1, 2, 3, 3, 4, 5, 6, 7, 7, 7].map { number in
            _ = read("GET / HTTP/1.1\r\nHost: h\(number)\r\n\r\n", by: &decoder)
            return decoder.remembersFields
        }
        #expect(remembers == Array(repeating: true, count: 7) + [false, false, false])
    }
}
