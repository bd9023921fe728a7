import Reactor
import Testing

/// A decoder that remembers fields must read every head as a new decoder does.
struct HTTPFieldMemoTests {
    private static let fields = "Host: a\r\nAuthorization: Bearer one \r\nX-Empty:\r\nConnection: keep-alive\r\n\r\n"

    private func read(_ text: String, by decoder: inout HTTPRequestDecoder) -> String {
        let (bytes, head) = (Array(text.utf8), HTTPRequestHead())
        func string(_ span: Span<UInt8>) -> String { String(decoding: [UInt8](span: span), as: UTF8.self) }
        do {
            let (event, consumed) = try decoder.next(bytes.span, into: head)
            guard event == .head else { return "\(event)" }
            let fields = (0..<head.fieldCount).map { "\(string(head.name(at: $0)))=\(string(head.value(at: $0)))" }
            return "\(consumed) \(head.method) \(string(head.path)) \(string(head.query)) \(head.versionMinor) "
                + "\(head.keepAlive) \(head.body) \(fields) \(string(head.valueOrEmpty(of: .authorization)))"
        } catch {
            return "\(error)"
        }
    }

    private func warmDecoder() -> HTTPRequestDecoder {
        var decoder = HTTPRequestDecoder(limits: HTTPLimits())
        for _ in 0..<2 { _ = read("GET /first HTTP/1.1\r\n" + Self.fields, by: &decoder) }
        let remembers = decoder.remembersFields
        #expect(remembers)
        return decoder
    }

    private func expectSameReading(of text: String) {
        var warm = warmDecoder()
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

    @Test func anyChangedOrMissingByte() {
        let bytes = Array(("GET /x HTTP/1.1\r\n" + Self.fields).utf8)
        for index in bytes.indices {
            expectSameReading(of: String(decoding: bytes[..<index], as: UTF8.self))
            for byte in Array("z \r\n:".utf8) {
                var changed = bytes
                changed[index] = byte
                expectSameReading(of: String(decoding: changed, as: UTF8.self))
            }
        }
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
